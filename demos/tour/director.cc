#include "conclave/tour/director.h"

#include <algorithm>
#include <chrono>
#include <cstddef>

namespace tour {
namespace {

using play::Tone;

constexpr int kParts = 4;
// As a number of steps or requests, this lasts until the director ends the process.
constexpr char kEndless[] = "1000000";

std::string last_word(const std::string& line) {
  return line.substr(line.rfind(' ') + 1);
}

}  // namespace

bool Director::play() {
  screen().heading("A tour of Conclave");
  screen().text("Four recipes in half a minute. Each name below is a real process.\n");
  if (!start_server()) return false;
  for (const auto part : {&Director::show_lock, &Director::show_election, &Director::show_semaphore,
                          &Director::show_registry}) {
    const bool is_played = (this->*part)();
    listener_ = nullptr;  // it refers to the part's variables
    finished_.clear();
    if (!is_played) return false;
  }
  return true;
}

bool Director::show_lock() {
  introduce("1. Lock: two processes take turns",
            "Each reads a counter, works for half a second, and writes the next number.",
            "lock.cc");
  constexpr int kTurnsEach = 3;
  std::set<std::string> drawn;
  listener_ = [&](const std::string& who, const std::string& line) {
    drawn.insert(last_word(line));
    tell(who, "holds the lock and draws " + line);
  };
  for (const char* who : {"alice", "bob"}) {
    if (!start_example(who, {"lock", std::to_string(kTurnsEach)})) return false;
  }
  if (!wait_for("both have had their turns", [&] { return finished_.size() == 2; })) return false;

  std::set<std::string> expected;
  for (int number = 1; number <= 2 * kTurnsEach; ++number) expected.insert(std::to_string(number));
  judge(drawn == expected, "no number was drawn twice, and none was skipped.",
        "a number was drawn twice or skipped.");
  return true;
}

bool Director::show_election() {
  introduce("2. Election: the leader is killed and replaced",
            "Only the leader works. It holds a lease of 10 s, which it keeps renewing.",
            "election.cc");
  int steps_of_alice = 0;
  int steps_of_bob = 0;
  listener_ = [&](const std::string& who, const std::string& line) {
    ++(who == "alice" ? steps_of_alice : steps_of_bob);
    tell(who, "leads: step " + last_word(line));
  };
  if (!start_example("alice", {"election", "alice", kEndless}) ||
      !wait_for("alice leads", [&] { return steps_of_alice > 0; }) ||
      !start_example("bob", {"election", "bob", "2"}) || !wait_for("bob campaigns", [&] {
        return std::ranges::count(stage().recent_output("bob", 5), "bob campaigns") > 0;
      })) {
    return false;
  }
  tell("bob", "campaigns too");
  const int last_step = steps_of_alice + 2;
  if (!wait_for("alice keeps leading", [&] { return steps_of_alice >= last_step; })) return false;
  listen(std::chrono::milliseconds(0));
  const bool has_waited = steps_of_bob == 0;

  stage().remove("alice");
  const play::StoryTime killed_at = now();
  tell("alice", "is killed with SIGKILL; her lease now has to expire");
  const bool is_replaced = wait_for("bob leads", [&] {
    const auto waited = std::chrono::duration_cast<std::chrono::seconds>(now() - killed_at);
    screen().status({"           no leader for " + std::to_string(waited.count()) + " s"});
    return steps_of_bob > 0;
  });
  const play::StoryTime gap = now() - killed_at;
  screen().status({});
  if (!is_replaced || !wait_for("bob resigns", [&] { return finished_.contains("bob"); })) {
    return false;
  }
  judge(has_waited, "bob waited while alice lived, and took over after " + play::seconds(gap) + ".",
        "alice and bob led at the same time.");
  return true;
}

bool Director::show_semaphore() {
  introduce("3. Semaphore: five workers share two permits",
            "All five start at once, and each needs a permit for a second of work.",
            "semaphore.cc");
  constexpr std::size_t kWorkers = 5;
  constexpr int kPermits = 2;
  // Only a pipe that all workers share keeps their lines in the order in which they were written.
  const auto output = play::Pipe::make();
  if (!output) return fail(output.error().message);
  output->read_without_blocking();
  for (std::size_t number = 1; number <= kWorkers; ++number) {
    const std::string who = "worker-" + std::to_string(number);
    if (!start_example(who, {"semaphore", who}, {.output = output->writer.get()})) return false;
  }

  play::LineBuffer lines;
  std::size_t admitted = 0;
  int at_work = 0;
  int at_work_max = 0;
  const bool are_done = wait_for("all workers are done", [&] {
    lines.fill(output->reader.get());
    for (std::string line; lines.next(line);) {
      const bool begins = last_word(line) == "begins";
      if (begins) ++admitted;
      at_work += begins ? 1 : -1;
      at_work_max = std::max(at_work_max, at_work);
      const std::string what = begins ? "gets a permit   " : "is done         ";
      tell(line.substr(0, line.find(' ')), what + std::to_string(at_work) + " at work");
    }
    return finished_.size() == kWorkers;
  });
  if (!are_done) return false;
  const std::string result = std::to_string(admitted) + " workers ran, at most " +
                             std::to_string(at_work_max) + " at a time.";
  judge(admitted == kWorkers && at_work_max <= kPermits, result, result);
  return true;
}

bool Director::show_registry() {
  introduce("4. Registry: a client follows instances that come and go",
            "The client knows only the name \"web\", and picks an instance for each request.",
            "service.cc and service_client.cc");
  const std::string first = "web-1:8080";
  const std::string second = "web-2:8080";
  // This many requests take the client 20 s, and a change reaches it in milliseconds.
  constexpr std::size_t kPicksMax = 40;
  bool is_registered = false;
  bool has_followed = true;
  std::vector<std::string> picks;  // since the last change of the instances
  listener_ = [&](const std::string& who, const std::string& line) {
    if (who == "client") {
      picks.push_back(last_word(line));
      tell(who, line);
    } else {
      is_registered = true;
      tell(who, "has registered");
    }
  };
  const auto wait_for_picks = [&](const std::string& what, const std::vector<std::string>& run) {
    picks.clear();
    const auto has_come = [&] { return !std::ranges::search(picks, run).empty(); };
    const bool has_ended = wait_for(what, [&] { return has_come() || picks.size() >= kPicksMax; });
    has_followed = has_followed && has_come();
    return has_ended;
  };
  // An instance withdraws when its standard input ends.
  auto input_1 = play::Pipe::make();
  if (!input_1) return fail(input_1.error().message);
  const auto input_2 = play::Pipe::make();
  if (!input_2) return fail(input_2.error().message);

  if (!start_example("web-1", {"service", first}, {.input = input_1->reader.get()}) ||
      !wait_for("web-1 registers", [&] { return is_registered; }) ||
      !start_example("client", {"service_client", kEndless}) ||
      !wait_for_picks("the client finds web-1", {first, first}) ||
      !start_example("web-2", {"service", second}, {.input = input_2->reader.get()}) ||
      !wait_for_picks("the client uses both instances", {second, first, second})) {
    return false;
  }
  input_1->writer.reset();
  if (!wait_for("web-1 withdraws", [&] { return finished_.contains("web-1"); })) return false;
  tell("web-1", "has withdrawn");
  // A client lags a little. While it knows both instances, it never picks one twice in a row.
  if (!wait_for_picks("the client leaves web-1", {second, second, second})) return false;
  stage().remove("client");
  stage().remove("web-2");
  judge(has_followed, "the client found web-2 and left web-1, without a restart.",
        "the client did not follow the instances.");
  return true;
}

bool Director::sum_up() {
  if (promises_kept_ != kParts) return false;
  screen().heading("All four checks passed. Where to go from here:");
  screen().text(
      "   demos/examples   has these programs, as a CMake project that you can copy\n"
      "   make test        builds the command `conclave` too, and runs the tests\n"
      "   make demo        shows failovers, a rolling upgrade and gateways");
  return true;
}

void Director::hear(const std::string& who, const std::string& line) {
  if (listener_) listener_(who, line);
}

bool Director::on_end(const std::string& who) {
  if (who == "server" || stage().child(who).exit_status() != 0) return false;
  listen(std::chrono::milliseconds(0));  // what it printed last
  stage().remove(who);
  finished_.insert(who);
  return true;
}

void Director::introduce(const std::string& title, const std::string& text,
                         const std::string& sources) {
  screen().heading(title);
  screen().text("   " + text + "\n   Source: demos/examples/" + sources + "\n");
}

bool Director::start_example(const std::string& who, std::vector<std::string> words,
                             play::Streams streams) {
  words[0] = play::own_directory() + "/examples/" + words[0];
  words.insert(words.begin() + 1, endpoint());
  return checked(stage().start(who, words, streams));
}

void Director::tell(const std::string& who, const std::string& what) {
  screen().event(now(), who, what);
}

void Director::judge(bool is_kept, const std::string& kept, const std::string& broken) {
  screen().text("");
  if (is_kept) {
    ++promises_kept_;
    screen().text("   OK: " + kept, Tone::good);
  } else {
    screen().text("   BROKEN: " + broken, Tone::bad);
  }
}

}  // namespace tour
