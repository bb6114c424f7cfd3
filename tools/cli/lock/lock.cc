#include "conclave/runner/policies/lock.h"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <filesystem>
#include <optional>
#include <string>
#include <string_view>
#include <system_error>

#include "conclave/base/text/key_namespace.h"
#include "conclave/base/text/numbers.h"
#include "conclave/cli/args/input_rules.h"
#include "conclave/cli/format/json_value.h"
#include "conclave/cli/turns/queue_text.h"
#include "conclave/cli/turns/supervised.h"
#include "conclave/cli/turns/turn_queue.h"
#include "conclave/cli/verbs/context.h"
#include "conclave/lock/detached_lock.h"
#include "conclave/lock/lock_list.h"
#include "conclave/lock/lock_token.h"
#include "conclave/lock/mutex.h"
#include "conclave/lock/summary.h"
#include "conclave/session/key_roots.h"

namespace conclave::cli {
namespace {

constexpr BooleanFlag kSharedFlag{"shared"};
constexpr BooleanFlag kDetachFlag{"detach"};
constexpr BooleanFlag kBreakForceFlag{"force"};
constexpr TextFlag kRenewFlag{"renew", ValueKind::word};
constexpr TextFlag kDowngradeFlag{"downgrade", ValueKind::word};

// The flags of `lock` and `unlock`, except those that supervisor_options() reads.
struct LockFlags {
  enum class Action : std::uint8_t { hold, detach, list, break_lock, renew, downgrade, unlock };
  Action action = Action::hold;
  std::string name{};             // empty only for --list
  bool json = false;              // of --list or --detach
  runner::LockRequest request{};  // to hold or to detach
  std::int64_t fence = 0;         // of --break
  std::string token{};
  std::chrono::milliseconds request_timeout{};
};

// Detects a NAME that a user of flock meant as a script, or as the descriptor of a file or a
// directory. The number of an inherited pipe or socket, as under make or systemd, does not count.
bool is_script_or_descriptor(const std::string& name) {
  if (parse_integer<int>(name).value_or(0) <= 2) return name.starts_with("./");
  std::error_code ignored;
  const auto status = std::filesystem::status("/dev/fd/" + name, ignored);
  return is_regular_file(status) || is_directory(status);
}

Result<LockFlags> lock_flags(const Arguments& arguments) {
  using enum LockFlags::Action;
  const auto wrong = [](const std::string& why) {
    return usage_error(why + "; see conclave lock --help");
  };
  LockFlags flags{.request_timeout = arguments.get(kCommandTimeoutFlag)};
  if (arguments.operands.size() == 2) {  // only `unlock` has a TOKEN
    flags.action = unlock;
    flags.token = arguments.operands.at(1);
  } else if (arguments.get(kListFlag) || arguments.get(kDetachFlag)) {
    flags.action = arguments.get(kListFlag) ? list : detach;
    const Result<bool> json = wants_json(arguments, flags.action == list ? "--list" : "--detach");
    if (!json) return json.error();
    flags.json = *json;
  } else if (arguments.has(kBreakFlag)) {
    flags.action = break_lock;
    flags.fence = arguments.get(kBreakFlag);
  } else if (arguments.has(kRenewFlag) || arguments.has(kDowngradeFlag)) {
    flags.action = arguments.has(kRenewFlag) ? renew : downgrade;
    flags.token = arguments.get(flags.action == renew ? kRenewFlag : kDowngradeFlag);
  }
  if (arguments.operands.empty()) {
    if (flags.action == list) return flags;
    return wrong("too few arguments: conclave lock NAME");
  }
  flags.name = arguments.operands.front();
  if (flags.name.empty()) return usage_error("NAME must not be empty");
  if (flags.action != hold && flags.action != detach) return flags;
  if (flags.action == hold && arguments.command.empty() && is_script_or_descriptor(flags.name)) {
    return usage_error("this would run nothing, and never end; write " + advised_command("lock") +
                       " NAME -- COMMAND");
  }
  if (flags.action == detach && !arguments.has(kTtlFlag)) {
    return wrong("--detach needs --ttl, the time for which the lock stays held");
  }
  auto& [names, label, shared] = flags.request;
  names = {flags.name};
  label = arguments.get(kLabelFlag);
  if (label.empty() && !arguments.command.empty()) label = arguments.command.front();
  shared = arguments.get(kSharedFlag);
  if (!arguments.has(kAlsoFlag)) return flags;
  const std::string also = arguments.get(kAlsoFlag);
  for (const std::string_view name : items_of(also, ',')) {
    // An empty name usually comes from an unset shell variable.
    if (name.empty()) return wrong("--also has an empty name");
    if (!std::ranges::contains(names, name)) names.emplace_back(name);
    if (names.size() > 32) return wrong("at most 32 locks can be taken at once");
  }
  return flags;
}

int take_lock(const Arguments& arguments, const LockFlags& flags) {
  for (const std::string& name : flags.request.names) {
    if (const auto good = roots::check_unreserved(name); !good) return fail(good.error());
  }
  const auto options = supervisor_options(arguments);
  if (!options) return fail(options.error());
  if (flags.action == LockFlags::Action::detach) {
    const auto print_token = [&](const DetachedLock& lock) {
      Json json = Json::object().add("name", flags.name).add("token", lock.token);
      json.add("fence", lock.guard.fence().revision).add("ttl_s", options->ttl.count());
      return print(flags.json ? json.line() : lock.token + "\n");
    };
    return finish(arguments, runner::take_detached_lock(*options, flags.request, print_token));
  }
  const auto printing = print_options(arguments);
  if (!printing) return fail(printing.error());
  // The simple format prints only the key. The other formats also print its value and revisions.
  const auto print_key = [&](Client& client, const std::string& key) {
    if (printing->format == Format::simple) return print(key + "\n");
    const auto reply = read_key(client, key);
    return reply ? print(formatted(*printing, *reply)) : fail(reply.error());
  };
  return finish(arguments, runner::hold_lock(*options, flags.request, print_key));
}

int list_queue(Client& client, const LockFlags& flags) {
  const auto queue = Mutex::list(client, flags.name);
  if (!queue) return fail(of_store(queue.error()));
  return print(flags.json ? queue_json(flags.name, *queue) : queue_text(flags.name, *queue));
}

int list_all_locks(Client& client, bool in_json) {
  auto list = list_locks(client);
  if (!list) return fail(of_store(list.error()));
  std::erase_if(list->queues, [](const ListedQueue& one) { return one.kind != QueueKind::lock; });
  if (in_json) {
    const auto json = [](const ListedQueue& one) { return queue_object(one.name, one.queue); };
    Json out = Json::object().add("revision", list->revision);
    return print(out.add("locks", Json::array(list->queues, json)).line());
  }
  std::string text;
  for (const ListedQueue& one : list->queues) text += queue_text(name_text(one.name), one.queue);
  return print(text.empty() ? "no lock is held\n" : text);
}

int use_token(Client& client, const LockFlags& flags) {
  Result<void> done;
  if (flags.action == LockFlags::Action::renew) {
    const auto renewed =
        DetachedLock::renew(client, flags.name, flags.token, flags.request_timeout);
    if (!renewed) done = renewed.error();
  } else if (flags.action == LockFlags::Action::downgrade) {
    done = DetachedLock::downgrade(client, flags.name, flags.token, flags.request_timeout);
  } else {
    done = DetachedLock::release(client, flags.name, flags.token, flags.request_timeout);
  }
  if (done) return 0;
  Error error = of_store(done.error());
  if (error.reason == ErrorReason::missing_right) {
    error.message += " for this lock or another of the token";
  }
  return fail(error);
}

// Implements both `lock` and `unlock`.
int run_lock(const Arguments& arguments) {
  using enum LockFlags::Action;
  const auto flags = lock_flags(arguments);
  if (!flags) return fail(flags.error());
  if (flags->action == hold || flags->action == detach) return take_lock(arguments, *flags);
  if (flags->action != list && flags->action != break_lock) {
    const auto guard = locks::guard_of_token(flags->name, flags->token);
    if (!guard) return fail(guard.error());
  }
  auto client = connect(arguments);
  if (!client) return fail(client.error());
  if (flags->action == break_lock) {
    const BreakOptions options = break_options(arguments, arguments.get(kBreakForceFlag));
    return break_holder(*client, flags->name, flags->fence, options);
  }
  if (flags->action != list) return use_token(*client, *flags);
  return flags->name.empty() ? list_all_locks(*client, flags->json) : list_queue(*client, *flags);
}

constexpr Flag kLockFlags[] = {
    kTtlRow,
    {kTimeoutFlag,
     {.help = "how long to wait for the lock; 0 means do not wait (default: no limit)"}},
    kConflictRow,
    kQuietRow,
    {kLabelFlag, {.help = "what you hold the lock for; waiters see this text"}},
    kMaxRuntimeRow,
    kKillAfterRow,
    kLeaveRunningRow,
    {kSharedFlag,
     {.help = "hold the lock as a reader, together with other readers",
      .excludes = "renew downgrade list break"}},
    {kAlsoFlag,
     {.help = "more locks to take in the same step, separated by commas",
      .excludes = "renew downgrade list break",
      .recipe = &kLockRecipe}},
    {kDetachFlag,
     {.help = "take the lock, print a token and exit; the lock stays held for --ttl or until "
              "conclave unlock",
      .excludes = "list break max-runtime kill-after COMMAND"}},
    {kRenewFlag,
     {.help = "restart the TTL of the detached lock that has this token",
      .acts_on_existing = true,
      .excludes = "downgrade detach list break ttl max-runtime kill-after COMMAND"}},
    {kDowngradeFlag,
     {.help = "turn the holder that has this token into a reader",
      .acts_on_existing = true,
      .excludes = "detach list break ttl max-runtime kill-after COMMAND"}},
    {kListFlag,
     {.help = "show the holders and waiters of NAME, or of all locks", .acts_on_existing = true}},
    kBreakRow,
    {kBreakForceFlag,
     {.help = "break the lock at once, although its holder may still run",
      .excludes = "timeout",
      .needs = "break",
      .goes_with_actions = true}},
};

constexpr std::string_view kLockDetails =
    "Waits for the lock NAME, runs COMMAND, and releases the lock. Without COMMAND, conclave "
    "prints the lock's key and holds the lock until you interrupt it.\n"
    "\n"
    "COMMAND and all processes that it started have exited before the next holder gets the "
    "lock. A separate guardian process ensures this even if conclave is killed: it sends them "
    "SIGTERM and then SIGKILL. Processes that COMMAND leaves behind get ten minutes to finish, "
    "unless you give --leave-running. If they must be terminated, conclave exits with status "
    "124.\n"
    "\n"
    "If the cluster is unreachable, COMMAND keeps running for at least half of --ttl. With the "
    "default of 10s, that is 5 s. Then COMMAND is terminated. For a long job such as a backup, "
    "use --ttl 5m. In return, others wait up to 5 minutes if this machine dies.\n"
    "\n"
    "COMMAND gets these environment variables:\n"
    "  CONCLAVE_FENCE       the fencing token (\"fence\" in output), which is higher for each new "
    "holder; send it with your writes, so that their receiver can refuse a former holder\n"
    "  CONCLAVE_LOCK_NAME   NAME\n"
    "  CONCLAVE_LOCK_TOKEN  the token for --downgrade\n"
    "  ETCD_LOCK_KEY        the lock's key, as etcdctl sets it\n"
    "  ETCD_LOCK_REV        the lock's revision, as etcdctl sets it\n"
    "\n"
    "--break takes the lock away from its holder, whose COMMAND is then killed. --break and the "
    "next waiter wait until COMMAND has ended, or else until the holder's TTL has passed.\n"
    "\n"
    "Do not store your own keys below NAME/. etcdctl and Go clients would mistake them for "
    "holders, and wait forever.";

constexpr Verb kLockVerbs[] = {
    {.name = "lock",
     .operands = "NAME",
     .checks_last_operand = true,
     .operand_kinds = {ValueKind::exclusive_name},
     .takes_command = true,
     .holds_turn = true,
     .summary = "hold a lock, and run a command meanwhile",
     .details = kLockDetails,
     .example = "  conclave lock deploy -- ./deploy.sh\n"
                "  conclave lock backup --timeout 0 --quiet -E 0 -- ./backup.sh\n"
                "  conclave lock schema --shared -- ./report.sh\n"
                "  conclave lock deploy --detach --ttl 30m\n"
                "  conclave lock --list deploy\n"
                "  conclave lock --break 41 deploy",
     .flags = kLockFlags,
     .recipe = &kLockRecipe,
     .run = run_lock},
    {.name = "unlock",
     .operands = "NAME TOKEN",
     .operand_kinds = {ValueKind::name, ValueKind::word},
     .summary = "release a lock that was taken with lock --detach",
     .details = "Releases all locks that were taken with TOKEN. If the lock has already expired, "
                "or was released or broken, unlock changes nothing and exits with status 121.",
     .example = "  conclave unlock deploy 41-694d77aa9e38260f-5c1e0b7d93a2f648",
     .recipe = &kLockRecipe,
     .run = run_lock},
};

}  // namespace

extern constexpr VerbTable kLockTable = kLockVerbs;

}  // namespace conclave::cli
