#include "conclave/runner/guardian/guarded_command.h"

#include <cerrno>
#include <csignal>
#include <cstring>
#include <system_error>

#include <fcntl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "conclave/runner/guardian/guardian.h"
#include "conclave/runner/guardian/process_tree.h"

namespace conclave {
namespace {

// Room for the longest name and the longest key that a process can be given in its environment.
constexpr int kLongestMessage = 512 * 1024;

}  // namespace

Result<GuardedCommand> GuardedCommand::prepare(std::vector<std::string> command,
                                               GuardOptions options, std::span<char> command_line) {
  int pair[2];
  if (::socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, pair) != 0) {
    return Error{Errc::io, "cannot make a socket pair: " + std::generic_category().message(errno)};
  }
  UniqueFd ours(pair[0]);
  UniqueFd theirs(pair[1]);
  ::setsockopt(ours.get(), SOL_SOCKET, SO_SNDBUF, &kLongestMessage, sizeof(kLongestMessage));
  // If the guardian is killed, its descendants become children of this process instead of init's.
  if (!options.repeated) adopt_orphans();
  // While SIGCHLD is ignored, the kernel discards exit statuses.
  ::signal(SIGCHLD, SIG_DFL);
  // Children are inherited over exec, such as the `tee` of a script's log.
  siginfo_t any{};
  const bool has_children = ::waitid(P_ALL, 0, &any, WEXITED | WNOHANG | WNOWAIT) == 0;
  std::vector<pid_t> strangers = has_children ? descendants() : std::vector<pid_t>();
  const pid_t keeper = ::getpid();
  const pid_t guardian = ::fork();
  if (guardian < 0) {
    return Error{Errc::io, "cannot fork: " + std::generic_category().message(errno)};
  }
  if (guardian == 0) {
    ours.reset();
    run_guardian(std::move(theirs), keeper, std::move(command), options, command_line);
  }
  return GuardedCommand(std::move(ours), guardian, options.repeated, std::move(strangers));
}

int GuardedCommand::send(const ToGuardian& message) {
  const std::string bytes = encode(message);
  ssize_t sent = 0;
  do {
    // Does not block: a stopped guardian reads nothing, and this process has signals to handle.
    sent = ::send(connection_.get(), bytes.data(), bytes.size(), MSG_NOSIGNAL | MSG_DONTWAIT);
  } while (sent < 0 && errno == EINTR);
  return sent < 0 ? errno : 0;
}

void GuardedCommand::start(Duration ttl, Instant valid_until,
                           std::vector<std::pair<std::string, std::string>> environment) {
  end_.reset();
  told_until_ = valid_until;
  ToGuardian message;
  message.kind = ToGuardian::Kind::start;
  message.ttl = ttl;
  message.valid_until = valid_until;
  message.environment = std::move(environment);
  const int failure = send(message);
  // poll_end() reports a guardian that is gone.
  if (failure == 0 || failure == EPIPE || failure == ECONNRESET) return;
  end_ = CommandEnd{.error_number = failure == EMSGSIZE ? E2BIG : failure};
}

void GuardedCommand::extend(Instant valid_until) {
  if (valid_until == told_until_) return;
  ToGuardian message;
  message.kind = ToGuardian::Kind::extend;
  message.valid_until = valid_until;
  if (send(message) == 0) told_until_ = valid_until;
}

void GuardedCommand::pass_signal(int signal) {
  ToGuardian message;
  message.kind = ToGuardian::Kind::signal;
  message.signal = signal;
  send(message);
}

void GuardedCommand::pass_foreground() {
  ToGuardian message;
  message.kind = ToGuardian::Kind::foreground;
  send(message);
}

void GuardedCommand::end_now() {
  ToGuardian message;
  message.kind = ToGuardian::Kind::end;
  send(message);
}

void GuardedCommand::terminate() {
  ToGuardian message;
  message.kind = ToGuardian::Kind::terminate;
  send(message);
}

std::optional<CommandEnd> GuardedCommand::poll_end() {
  if (end_) return end_;
  continue_if_stopped(guardian_);
  char bytes[256];
  ssize_t size = 0;
  // If the guardian ends before it has read the last extension, the kernel reports ECONNRESET once,
  // and after that delivers the report that the guardian sent.
  do {
    size = ::recv(connection_.get(), bytes, sizeof(bytes), MSG_DONTWAIT);
  } while (size < 0 && (errno == EINTR || errno == ECONNRESET));
  if (size < 0 && (errno == EAGAIN || errno == EWOULDBLOCK)) return std::nullopt;
  if (size > 0) end_ = decode_command_end({bytes, static_cast<std::size_t>(size)});
  if (!end_) {
    kill_all_descendants(strangers_);
    end_ = CommandEnd{.started = true, .cause = EndCause::abandoned};
  } else if (!repeated_) {
    ::waitpid(guardian_, nullptr, 0);
  }
  return end_;
}

}  // namespace conclave
