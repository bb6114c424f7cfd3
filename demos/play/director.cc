#include "conclave/play/director.h"

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <csignal>
#include <cstddef>
#include <cstdio>
#include <filesystem>
#include <iostream>
#include <memory>
#include <system_error>

#include <fcntl.h>
#include <signal.h>
#include <unistd.h>

#include "conclave/play/console.h"
#include "conclave/play/lines.h"

namespace play {
namespace {

using conclave::BootClock;
using conclave::Result;
using std::chrono::milliseconds;

std::atomic<int> interrupt_signal = 0;
static_assert(std::atomic<int>::is_always_lock_free, "a signal handler writes it");

void note_interrupt(int number) {
  interrupt_signal = number;
}

void catch_interrupts() {
  struct sigaction action {};
  action.sa_handler = note_interrupt;
  for (const int number : {SIGINT, SIGTERM, SIGHUP, SIGPIPE}) sigaction(number, &action, nullptr);
}

}  // namespace

Director::Director(std::string server, TemporaryDirectory directory)
    : server_(std::move(server)), began_(BootClock::now()), stage_(std::move(directory)) {
  catch_interrupts();
}

int Director::interrupted_by() {
  return interrupt_signal;
}

int Director::perform() {
  const bool played = play();
  const bool safe = sum_up();
  if (!played) screen_.text("Not played to the end.");
  constexpr int kSignalBase = 128;
  if (interrupted_by() != 0) return kSignalBase + interrupted_by();
  if (screen_.failure() != 0) {
    std::fprintf(stderr, "%s: cannot write to standard output: %s\n", program_invocation_short_name,
                 std::generic_category().message(screen_.failure()).c_str());
    return 1;
  }
  return played && safe ? 0 : 1;
}

bool Director::launch_servers(int count) {
  struct Member {
    std::string name;
    std::string client_url;
    std::string peer_url;
  };
  std::vector<Member> members;
  std::string cluster;
  for (int number = 1; number <= count; ++number) {
    const Result<int> client_port = free_port();
    const Result<int> peer_port = free_port();
    if (!client_port || !peer_port) return fail("no free port on 127.0.0.1");
    const std::string name = count == 1 ? "server" : "server-" + std::to_string(number);
    const std::string endpoint = "127.0.0.1:" + std::to_string(*client_port);
    members.push_back(
        {name, "http://" + endpoint, "http://127.0.0.1:" + std::to_string(*peer_port)});
    servers_[endpoint] = name;
    endpoint_ += (number > 1 ? "," : "") + endpoint;
    cluster += (number > 1 ? "," : "") + name + "=" + members.back().peer_url;
  }
  return std::ranges::all_of(members, [&](const Member& member) {
    const std::string data = (stage_.directory() / (member.name + "-data")).string();
    return checked(stage_.start(
        member.name, {server_, "--name", member.name, "--data-dir", data, "--listen-client-urls",
                      member.client_url, "--advertise-client-urls", member.client_url,
                      "--listen-peer-urls", member.peer_url, "--initial-advertise-peer-urls",
                      member.peer_url, "--initial-cluster", cluster}));
  });
}

bool Director::start_servers(int count) {
  if (::access(server_.c_str(), X_OK) != 0) {
    return fail("there is no program " + server_ + "; --server names another");
  }
  if (!launch_servers(count)) return false;
  const auto all_answer = [this] {
    return std::ranges::all_of(servers_,
                               [](const auto& one) { return accepts_connections(one.first); });
  };
  const bool told =
      wait_for("the store answers", [&] { return all_answer() || !stage_.first_ended().empty(); });
  if (!told) return false;
  const std::string ended = stage_.first_ended();
  if (ended.empty()) {
    screen_.event(now(), "server", "listens on " + endpoint_);
    return checked(start_console(stage_, screen_, now(), endpoint_));
  }
  for (const std::string& line : stage_.recent_output(ended, 3)) screen_.text(line);
  for (const auto& [endpoint, name] : servers_) stage_.remove(name);
  return fail("the server " + server_ + " does not start");
}

bool Director::kill_leading_server() {
  std::string leading;
  const bool found = wait_for("a server leads", [&] {
    leading = leading_server();
    return !leading.empty();
  });
  if (!found) return false;
  stage_.remove(leading);
  screen_.event(now(), leading, "is killed while it leads the store");
  return true;
}

std::string Director::leading_server() const {
  const std::string command =
      own_directory() + "/conclave --endpoints " + endpoint_ + " endpoint status 2>/dev/null";
  const std::unique_ptr<std::FILE, int (*)(std::FILE*)> lines(::popen(command.c_str(), "re"),
                                                              ::pclose);
  char line[256];
  // ENDPOINT, ID, VERSION, SIZE, IS LEADER, …
  while (lines && std::fgets(line, sizeof(line), lines.get()) != nullptr) {
    const std::string text = line;
    const auto server = servers_.find(text.substr(0, text.find(',')));
    if (server != servers_.end() && text.find("B, true, ") != std::string::npos) {
      return server->second;
    }
  }
  return {};
}

bool Director::run(const std::string& who, const std::vector<std::string>& command) {
  if (!checked(stage_.start(who, command))) return false;
  const auto is_done = [&] { return !stage_.child(who).is_running(); };
  const bool done = wait_for(who + " is done", is_done);
  listen(milliseconds(0));  // what it printed last
  const bool succeeded = done && stage_.child(who).exit_status() == 0;
  if (!succeeded) {
    for (const std::string& line : stage_.recent_output(who, 5)) screen_.text(line);
  }
  stage_.remove(who);
  return succeeded;
}

bool Director::wait_for(const std::string& what, const std::function<bool()>& has_come) {
  const StoryTime deadline = now() + step_timeout_;
  while (!has_come()) {
    if (interrupted_by() != 0 || screen_.failure() != 0) return false;
    const std::string ended = stage_.first_ended();
    if (!ended.empty() && !on_end(ended) && !has_come()) {
      for (const std::string& line : stage_.recent_output(ended, 5)) screen_.text(line);
      return fail(ended + " has ended by itself");
    }
    if (now() > deadline) return fail("in vain for " + seconds(step_timeout_) + ": " + what);
    listen(milliseconds(100));
  }
  return true;
}

void Director::listen(milliseconds timeout) {
  for (const auto& [who, line] : stage_.listen(timeout)) {
    if (!who.starts_with("server")) hear(who, line);  // servers print a log, not reports
  }
  update();
}

bool Director::fail(const std::string& why) {
  screen_.event(now(), "director", why, Tone::bad);
  return false;
}

bool Director::checked(const Result<void>& result) {
  return result ? true : fail(result.error().message);
}

StoryTime Director::now() const {
  return std::chrono::duration_cast<StoryTime>(BootClock::now() - began_);
}

std::string own_directory() {
  std::error_code error;
  const auto self = std::filesystem::read_symlink("/proc/self/exe", error);
  return self.parent_path().string();
}

std::optional<std::string> take_option(std::vector<std::string>& words, const std::string& name) {
  for (std::size_t i = 0; i + 1 < words.size(); ++i) {
    if (words[i] != name) continue;
    const std::string value = words[i + 1];
    words.erase(words.begin() + static_cast<std::ptrdiff_t>(i),
                words.begin() + static_cast<std::ptrdiff_t>(i) + 2);
    return value;
  }
  return std::nullopt;
}

int print_usage(std::string_view usage, const std::string& word) {
  const bool asked = word == "--help" || word == "-h";
  (asked ? std::cout : std::cerr) << usage;
  return asked ? 0 : 2;
}

bool output_is_open() {
  if (::fcntl(STDOUT_FILENO, F_GETFD) >= 0) return true;
  std::fprintf(stderr, "%s: standard output is closed\n", program_invocation_short_name);
  return false;
}

}  // namespace play
