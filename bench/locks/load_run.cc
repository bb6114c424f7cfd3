#include "conclave/bench/locks/load_run.h"

#include <algorithm>
#include <sstream>
#include <utility>

#include <poll.h>
#include <sys/stat.h>

#include "conclave/bench/machine.h"
#include "conclave/bench/rig.h"

namespace conclave::bench {
namespace {

UniqueFd open_new_pipe(const std::filesystem::path& path, int mode) {
  CONCLAVE_CHECK(::mkfifo(path.c_str(), 0600) == 0, "no pipe can be made");
  UniqueFd end(::open(path.c_str(), mode | O_NONBLOCK | O_CLOEXEC));
  CONCLAVE_CHECK(end.valid(), "no pipe can be opened");
  return end;
}

}  // namespace

double figure_of(const std::string& line, const std::string& name) {
  const std::size_t at = line.find(' ' + name + '=');
  double value = 0;
  if (at != std::string::npos) std::istringstream(line.substr(at + name.size() + 2)) >> value;
  return value;
}

std::string endpoints_for(const LockSystem& system, const std::string& round) {
  const LockServers& servers = system.servers;
  const std::size_t members = servers.ports.size();
  const std::size_t first = round.ends_with(kBesideFollower) ? 1 : 0;
  std::string text;
  const auto add = [&](const std::vector<std::uint16_t>& ports, std::size_t member, char end) {
    text.append("127.0.0.1:").append(std::to_string(ports[member % members])).push_back(end);
  };
  for (std::size_t zone = first; zone < first + members; ++zone) {
    for (std::size_t i = 1; system.gets_all_members && i < servers.distant_ports.size(); ++i) {
      add(servers.distant_ports, zone + i, '+');
    }
    add(servers.ports, zone, ',');
  }
  text.pop_back();
  return text;
}

LoadRun::LoadRun(LockSystem system, std::int64_t round_ms)
    : system_(std::move(system)),
      input_(open_new_pipe(folder_.path() / "input", O_RDWR)),
      output_(open_new_pipe(folder_.path() / "output", O_RDONLY)) {
  const double seconds = static_cast<double>(round_ms) / 1000;
  std::vector<std::string> command{"/bin/sh", "-c", R"(exec "$@" < "$0")",
                                   folder_.path() / "input"};
  command.insert(command.end(), system_.command.begin(), system_.command.end());
  command.insert(command.end(), {system_.lock_name, std::to_string(seconds),
                                 /*warm-up*/ std::to_string(seconds / 4)});
  process_ = std::make_unique<test::Process>(std::move(command), folder_.path() / "output");
}

void LoadRun::begin(const std::string& round) {
  const std::string line =
      endpoints_for(system_, round) + ' ' + round.substr(0, round.find('@')) + '\n';
  CONCLAVE_CHECK(::write(input_.get(), line.data(), line.size()) == std::ssize(line),
                 "a round does not fit into the pipe");
}

bool LoadRun::read_line(std::string& line) {
  while (unread_.find('\n') == std::string::npos) {
    if (is_interrupted()) return false;
    pollfd source{output_.get(), POLLIN, 0};
    if (::poll(&source, 1, 1000) <= 0) continue;
    char bytes[1024];
    const ssize_t size = ::read(output_.get(), bytes, sizeof(bytes));
    if (size <= 0) return false;
    unread_.append(bytes, static_cast<std::size_t>(size));
  }
  line = unread_.substr(0, unread_.find('\n'));
  unread_.erase(0, line.size() + 1);
  return true;
}

Result<RoundFigures> LoadRun::finish() {
  const LockServers& servers = system_.servers;
  const auto traffic = [&] { return servers.traffic ? servers.traffic() : Traffic{}; };
  RoundFigures figures;
  UsageMeter meter(servers.pids);
  Usage usage;
  Traffic before;
  Traffic after;
  std::string other_output;
  for (std::string line; read_line(line);) {
    if (line == "done") return figures;
    if (line == "begin") {
      meter = UsageMeter(servers.pids);
      before = traffic();
    } else if (line == "end") {
      usage = meter.stop();
      after = traffic();
    } else if (const double counted = figure_of(line, "counted"); counted > 0) {
      figures = {.rate = figure_of(line, "rate"),
                 .p50_us = figure_of(line, "p50_us"),
                 .p99_us = figure_of(line, "p99_us"),
                 .client_cpu_us = figure_of(line, "cpu_us"),
                 .server_cpu_us = 1e6 * usage.server_cpu_seconds / counted,
                 .traffic = {(after.syncs - before.syncs) / counted,
                             (after.messages - before.messages) / counted},
                 .line = line};
    } else {
      other_output += '\n';
      other_output += line;
    }
  }
  return failure(system_.name + " has failed:" + other_output);
}

Result<RoundFigures> LoadRun::run(const std::string& round) {
  begin(round);
  return finish();
}

}  // namespace conclave::bench
