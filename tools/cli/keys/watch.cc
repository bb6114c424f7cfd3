#include <chrono>
#include <optional>
#include <stop_token>
#include <string>
#include <system_error>
#include <utility>

#include "conclave/base/text/format.h"
#include "conclave/cli/args/requests.h"
#include "conclave/cli/format/text.h"
#include "conclave/cli/verbs/context.h"
#include "conclave/cli/verbs/until_signal.h"
#include "conclave/runner/guardian/guarded_command.h"

namespace conclave::cli {
namespace {

using etcdserverpb::WatchResponse;

constexpr NumberFlag kWatchRevFlag{"rev"};
constexpr BooleanFlag kProgressNotifyFlag{"progress-notify"};

// The command that runs for each event, one after the other.
struct WatchHandler {
  GuardedCommand command;
  std::string name;

  // Blocks until the command has ended; a stop request ends it. Errors: io: it cannot be run.
  Result<void> run(std::int64_t revision, const mvccpb::Event& event, const std::stop_token& stop) {
    const CommandEnd end = run_once(
        command,
        {{"ETCD_WATCH_REVISION", std::to_string(revision)},
         {"ETCD_WATCH_EVENT_TYPE", event.type() == mvccpb::Event::PUT ? "\"PUT\"" : "\"DELETE\""},
         {"ETCD_WATCH_KEY", go_quoted(event.kv().key())},
         {"ETCD_WATCH_VALUE", go_quoted(event.kv().value())}},
        stop);
    if (end.started) return {};
    return Error{Errc::io, formatted("cannot run \"{}\": {}", name,
                                     std::generic_category().message(end.error_number))};
  }
};

void set_key_value(mvccpb::KeyValue& out, const KeyValue& kv) {
  out.set_key(kv.key);
  out.set_value(kv.value);
  out.set_create_revision(kv.create_revision);
  out.set_mod_revision(kv.mod_revision);
  out.set_version(kv.version);
  out.set_lease(kv.lease);
}

// Composes the store's reply from the notice, because formatted() takes replies.
WatchResponse reply_of(const WatchNotice& notice) {
  WatchResponse reply;
  fill(*reply.mutable_header(), notice.header);
  for (const Event& event : notice.events) {
    mvccpb::Event& out = *reply.add_events();
    out.set_type(event.type == Event::Type::put ? mvccpb::Event::PUT : mvccpb::Event::DELETE);
    set_key_value(*out.mutable_kv(), event.kv);
    if (event.prev_kv) set_key_value(*out.mutable_prev_kv(), *event.prev_kv);
  }
  return reply;
}

// Waits until the store confirms the watch. Before that, an unreachable cluster is an error.
// Afterwards, the watch waits through outages.
Result<void> wait_until_confirmed(Client& client, Watcher& watcher, const std::string& key,
                                  const std::stop_token& stop) {
  const auto confirmed = watcher.next(stop, client.options().request_timeout);
  if (confirmed || confirmed.error().code != Errc::timed_out) {
    return confirmed ? Result<void>() : confirmed.error();
  }
  // The watch has only timed out. Try a read, whose error says why the cluster does not respond.
  const auto read =
      client.get(Get{.key = key, .count_only = true}, {.timeout = std::chrono::milliseconds(100)});
  if (!read) return read.error();
  return Error{Errc::timed_out, "the cluster has not confirmed the watch within --command-timeout"};
}

// Prints the events and runs the handler, if not null, for each. Returns the exit status if the
// watch is over, else nullopt.
std::optional<int> take(const WatchNotice& notice, const PrintOptions& printing,
                        WatchHandler* handler, const std::stop_token& stop) {
  if (notice.kind == WatchNotice::Kind::compacted) {
    return fail({Errc::compacted, formatted("the watch has ended: {}; ask from revision {} on, and "
                                            "read the keys again for what was missed",
                                            notice.error.message, notice.compact_revision)});
  }
  if (notice.events.empty()) return std::nullopt;
  const WatchResponse reply = reply_of(notice);
  if (const int status = print(formatted(printing, reply)); status != 0) return status;
  if (handler == nullptr) return std::nullopt;
  for (const auto& event : reply.events()) {
    const auto ran = handler->run(notice.header.revision, event, stop);
    if (!ran) return fail(ran.error());
    if (stop.stop_requested()) return 0;
  }
  return std::nullopt;
}

// Returns the exit status, which means nothing if `stop` was requested.
int watch(Client& client, const Watch& request, const PrintOptions& printing, WatchHandler* handler,
          const std::stop_token& stop) {
  Watcher watcher = client.watch(request);
  const auto confirmed = wait_until_confirmed(client, watcher, request.key, stop);
  if (!confirmed) return stop.stop_requested() ? 0 : fail(of_store(confirmed.error()));
  for (;;) {
    const auto notice = watcher.next(stop);
    if (stop.stop_requested()) return 0;
    if (!notice) return fail(of_store(notice.error()));
    if (const auto ended = take(*notice, printing, handler, stop)) return *ended;
  }
}

int run_watch(const Arguments& arguments) {
  const KeyRange range = key_range(arguments);
  const Watch request{.key = range.key,
                      .range_end = range.range_end,
                      .start_revision = arguments.get(kWatchRevFlag),
                      .prev_kv = arguments.get(kPrevKvFlag),
                      .progress_notify = arguments.get(kProgressNotifyFlag)};
  const auto printing = print_options(arguments);
  if (!printing) return fail(printing.error());
  if (arguments.command.empty()) {
    auto client = connect(arguments);
    if (!client) return fail(client.error());
    return watch(*client, request, *printing, nullptr, {});
  }
  auto command = prepare_repeated(arguments.command, arguments.command_line);
  if (!command) return fail(command.error());
  WatchHandler handler{std::move(*command), arguments.command.front()};
  return run_until_signal(arguments, [&](Client& client, const std::stop_token& stop) {
    return watch(client, request, *printing, &handler, stop);
  });
}

constexpr Flag kWatchFlags[] = {
    {kPrefixFlag, {.help = "all keys that begin with KEY", .excludes = "RANGE_END"}},
    {kWatchRevFlag, {.fallback = "0", .help = "from this revision on"}},
    {kPrevKvFlag, {.help = "also print the former value"}},
    {kProgressNotifyFlag, {.help = "let the store report its revision while nothing changes"}},
};

constexpr Verb kWatchVerbs[] = {
    {.name = "watch",
     .operands = "KEY [RANGE_END]",
     .takes_command = true,
     .summary = "print changes as they happen, even across outages",
     .details =
         "If you give a COMMAND, it runs once for every change. It gets ETCD_WATCH_EVENT_TYPE, "
         "ETCD_WATCH_KEY, ETCD_WATCH_VALUE and ETCD_WATCH_REVISION in its environment.\n"
         "\n"
         "COMMAND's exit status is ignored. If COMMAND cannot be started, the watch exits with "
         "status 1. If COMMAND is still running when the watch ends, COMMAND is terminated.",
     .example = "  conclave watch --prefix config/ --rev 1\n"
                "  conclave watch config/limit -- ./reload.sh",
     .flags = kWatchFlags,
     .run = run_watch},
};

}  // namespace

extern constexpr VerbTable kWatchTable = kWatchVerbs;

}  // namespace conclave::cli
