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

// Takes a line such as "lock:2 counted=812 rate=811.9 …".
double figure_of(const std::string& line, const std::string& name) {
  const std::size_t at = line.find(' ' + name + '=');
  double value = 0;
  if (at != std::string::npos) std::istringstream(line.substr(at + name.size() + 2)) >> value;
  return value;
}

}  // namespace

LoadRun::LoadRun(const LockSystem& system, const std::vector<std::string>& rounds,
                 std::int64_t round_ms)
    : system_(system) {
  const std::filesystem::path pipe = folder_.path() / "output";
  CONCLAVE_CHECK(::mkfifo(pipe.c_str(), 0600) == 0, "no pipe can be made");
  output_ = UniqueFd(::open(pipe.c_str(), O_RDONLY | O_NONBLOCK | O_CLOEXEC));
  CONCLAVE_CHECK(output_.valid(), "no pipe can be opened");
  std::string endpoints;
  for (const std::uint16_t port : system.ports) {
    endpoints += endpoints.empty() ? "127.0.0.1:" : ",127.0.0.1:";
    endpoints += std::to_string(port);
  }
  const double seconds = static_cast<double>(round_ms) / 1000;
  std::vector<std::string> command = system.command;
  command.insert(command.end(), {endpoints, system.lock_name, std::to_string(seconds),
                                 /*warm-up*/ std::to_string(seconds / 4)});
  command.insert(command.end(), rounds.begin(), rounds.end());
  process_ = std::make_unique<test::Process>(std::move(command), pipe);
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

Result<std::vector<RoundFigures>> LoadRun::finish() {
  std::vector<RoundFigures> rounds;
  UsageMeter meter(system_.servers);
  Usage usage;
  std::string other_output;
  for (std::string line; read_line(line);) {
    if (line == "begin") {
      meter = UsageMeter(system_.servers);
    } else if (line == "end") {
      usage = meter.stop();
    } else if (const double counted = figure_of(line, "counted"); counted > 0) {
      rounds.push_back({.round = line.substr(0, line.find(' ')),
                        .rate = figure_of(line, "rate"),
                        .p50_us = figure_of(line, "p50_us"),
                        .p99_us = figure_of(line, "p99_us"),
                        .client_cpu_us = figure_of(line, "cpu_us"),
                        .server_cpu_us = 1e6 * usage.server_cpu_seconds / counted});
    } else {
      other_output += '\n';
      other_output += line;
    }
  }
  if (is_interrupted() || process_->wait() != 0) {
    return failure(system_.name + " has failed:" + other_output);
  }
  return rounds;
}

}  // namespace conclave::bench
