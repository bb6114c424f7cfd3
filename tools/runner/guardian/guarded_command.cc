#include "conclave/runner/guardian/guarded_command.h"

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <csignal>

#include <poll.h>
#include <sys/wait.h>
#include <unistd.h>

#include "conclave/base/os/stop.h"
#include "conclave/runner/guardian/connection.h"
#include "conclave/runner/guardian/guardian.h"
#include "conclave/runner/guardian/process_tree.h"

namespace conclave {

Result<GuardedCommand> GuardedCommand::prepare(std::vector<std::string> command,
                                               GuardOptions options, std::span<char> command_line,
                                               std::span<GuardedCommand> siblings) {
  // Adopt orphans, so that a killed guardian's descendants go to this process and not to init.
  if (!options.repeated || options.own_group) adopt_orphans();
  // While SIGCHLD is ignored, the kernel discards exit statuses.
  ::signal(SIGCHLD, SIG_DFL);
  // This process may have inherited children across exec, such as the `tee` of a script's log.
  siginfo_t any{};
  const bool has_children = ::waitid(P_ALL, 0, &any, WEXITED | WNOHANG | WNOWAIT) == 0;
  std::vector<pid_t> strangers = has_children ? descendants() : std::vector<pid_t>();
  const pid_t keeper = ::getpid();
  UniqueFd ours;
  const auto guardian = fork_connected(ours, kGuardianName, command_line, [&](UniqueFd theirs) {
    // Close the siblings' sockets, or their guardians would not notice if the parent is killed.
    for (GuardedCommand& sibling : siblings) sibling.connection_.reset();
    run_guardian(std::move(theirs), keeper, std::move(command), options);
  });
  if (!guardian) return guardian.error();
  for (GuardedCommand& sibling : siblings) sibling.strangers_.push_back(*guardian);
  return GuardedCommand(std::move(ours), *guardian, options.repeated, std::move(strangers));
}

int GuardedCommand::send(const ToGuardian& message) {
  // Does not block: a stopped guardian reads nothing, and this process has signals to handle.
  return send_packet(connection_, encode(message), /*may_block=*/false);
}

void GuardedCommand::start(Duration ttl, Instant valid_until,
                           std::vector<std::pair<std::string, std::string>> environment) {
  end_.reset();
  is_started_ = true;
  told_until_ = valid_until;
  const int failure = send({.kind = ToGuardian::Kind::start,
                            .valid_until = valid_until,
                            .ttl = ttl,
                            .environment = std::move(environment)});
  // Ignore these errors: they mean that the guardian is gone, which poll_end() reports.
  if (failure == 0 || failure == EPIPE || failure == ECONNRESET) return;
  end_ = CommandEnd{.error_number = failure == EMSGSIZE ? E2BIG : failure};
}

void GuardedCommand::extend(Instant valid_until) {
  if (valid_until == told_until_) return;
  if (send({.kind = ToGuardian::Kind::extend, .valid_until = valid_until}) == 0) {
    told_until_ = valid_until;
  }
}

std::optional<CommandEnd> GuardedCommand::poll_end() {
  if (end_) return end_;
  continue_if_stopped(guardian_);
  const std::optional<std::string> packet = receive_packet(connection_);
  if (!packet) return std::nullopt;
  end_ = decode_command_end(*packet);
  if (!end_) {
    kill_all_descendants(strangers_);
    end_ = CommandEnd{.started = true, .cause = EndCause::abandoned};
  } else if (!repeated_) {
    ::waitpid(guardian_, nullptr, 0);
  }
  return end_;
}

void start_once(GuardedCommand& command,
                std::vector<std::pair<std::string, std::string>> environment) {
  constexpr std::chrono::hours kNoDeadline(24 * 365 * 100);
  command.start(kNoDeadline, BootClock::now() + kNoDeadline, std::move(environment));
}

std::optional<CommandEnd> await_end(GuardedCommand& command, const std::stop_token& stop,
                                    Instant deadline) {
  const StopEvent stopped(stop);
  for (;;) {
    const std::optional<CommandEnd> end = command.poll_end();
    const auto left = std::chrono::ceil<std::chrono::milliseconds>(
        std::min<Duration>(deadline - BootClock::now(), std::chrono::minutes(1)));
    if (end || stop.stop_requested() || left.count() <= 0) return end;
    pollfd sources[2] = {{command.fd(), POLLIN, 0}, {stopped.fd(), POLLIN, 0}};
    ::poll(sources, 2, static_cast<int>(left.count()));
  }
}

CommandEnd run_once(GuardedCommand& command,
                    std::vector<std::pair<std::string, std::string>> environment,
                    const std::stop_token& stop, Instant deadline) {
  start_once(command, std::move(environment));
  std::optional<CommandEnd> end = await_end(command, stop, deadline);
  if (!end) command.terminate();
  while (!end) end = await_end(command, {}, Instant::max());
  return *end;
}

}  // namespace conclave
