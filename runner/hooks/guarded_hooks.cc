#include "conclave/runner/hooks/guarded_hooks.h"

#include <cerrno>

#include <poll.h>

#include "conclave/runner/guardian/connection.h"
#include "conclave/runner/guardian/process_tree.h"
#include "conclave/runner/hooks/hook_guardian.h"

namespace conclave::runner {

Result<GuardedHooks> GuardedHooks::prepare(const HookSetting& setting,
                                           std::span<char> command_line) {
  UniqueFd ours;
  const auto guardian = fork_connected(ours, "hook-guardian", command_line, [&](UniqueFd theirs) {
    run_hook_guardian(std::move(theirs), setting, command_line);
  });
  if (!guardian) return guardian.error();
  return GuardedHooks(std::move(ours), *guardian);
}

bool GuardedHooks::send(HookRequest request, const ToGuardian& body, election::StopReason reason) {
  const std::string head{static_cast<char>(request), static_cast<char>(reason),
                         static_cast<char>(serial_)};
  // An extension may be dropped, since the next one replaces it.
  const bool may_block = request != HookRequest::extend;
  return send_packet(connection_, head + encode(body), may_block) == 0;
}

bool GuardedHooks::order(const election::Order& order, Instant valid_until,
                         Environment environment) {
  using Kind = election::Order::Kind;
  const HookRequest request = order.kind == Kind::lead     ? HookRequest::lead
                              : order.kind == Kind::stop   ? HookRequest::stop
                              : order.kind == Kind::follow ? HookRequest::follow
                              : order.kind == Kind::guard  ? HookRequest::guard
                              : order.kind == Kind::let_go ? HookRequest::let_go
                                                           : HookRequest::wait;
  told_until_ = {};
  ++serial_;
  return send(request, {.valid_until = valid_until, .environment = std::move(environment)},
              order.reason);
}

void GuardedHooks::extend(Instant valid_until) {
  if (valid_until <= told_until_) return;
  const ToGuardian body{.valid_until = valid_until, .environment = {}};
  if (send(HookRequest::extend, body)) told_until_ = valid_until;
}

void GuardedHooks::adopt_demotion(Environment environment, bool insists) {
  send(insists ? HookRequest::adopt : HookRequest::try_demotion,
       {.environment = std::move(environment)});
}

void GuardedHooks::pass_signal(int signal) {
  send(HookRequest::signal, {.signal = signal, .environment = {}});
}

std::optional<GuardedHooks::Message> GuardedHooks::next() {
  if (is_gone()) return std::nullopt;
  continue_if_stopped(guardian_);
  const std::optional<std::string> packet = receive_packet(connection_);
  if (!packet) return std::nullopt;
  if (packet->empty()) {
    // The guardians of its hooks and its command have the connection, too, so they have ended.
    connection_.reset();
    return std::nullopt;
  }
  const auto report = static_cast<election::Report>(packet->at(0));
  if (is_about_following(report) && static_cast<std::uint8_t>(packet->at(1)) != serial_) {
    return next();
  }
  return Message{report, decode_command_end(packet->substr(2)).value_or(CommandEnd{})};
}

bool take_over_demotion(const std::string& identity, int cancel_fd) {
  const UniqueFd guardian = connect_to_earlier_guardian(identity);
  if (!guardian.valid()) return false;
  pollfd sources[2] = {{guardian.get(), POLLIN, 0}, {cancel_fd, POLLIN, 0}};
  while (::poll(sources, 2, -1) < 0 && errno == EINTR) continue;
  return sources[0].revents != 0;
}

}  // namespace conclave::runner
