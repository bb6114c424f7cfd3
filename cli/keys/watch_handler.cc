#include "conclave/cli/keys/watch_handler.h"

#include <system_error>

#include "conclave/cli/format/text.h"
#include "conclave/cli/verbs/repeated_command.h"

namespace conclave::cli {

Result<WatchHandler> WatchHandler::prepare(const Invocation& invocation) {
  const std::vector<std::string>& words = invocation.arguments.command;
  auto command = GuardedCommand::prepare(words, {.leave_running = true, .repeated = true},
                                         invocation.command_line);
  if (!command) return command.error();
  return WatchHandler(std::move(*command), words.front());
}

Result<void> WatchHandler::run(std::int64_t revision, const mvccpb::Event& event,
                               const std::stop_token& stop) {
  const CommandEnd end = run_once(
      command_,
      {{"ETCD_WATCH_REVISION", std::to_string(revision)},
       {"ETCD_WATCH_EVENT_TYPE", event.type() == mvccpb::Event::PUT ? "\"PUT\"" : "\"DELETE\""},
       {"ETCD_WATCH_KEY", go_quoted(event.kv().key())},
       {"ETCD_WATCH_VALUE", go_quoted(event.kv().value())}},
      stop);
  if (end.started) return {};
  return Error{Errc::io, "cannot run \"" + name_ +
                             "\": " + std::generic_category().message(end.error_number)};
}

}  // namespace conclave::cli
