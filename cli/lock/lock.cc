#include "conclave/runner/policies/lock.h"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "conclave/cli/args/input_rules.h"
#include "conclave/cli/format/json_value.h"
#include "conclave/cli/turns/queue_text.h"
#include "conclave/cli/turns/supervised.h"
#include "conclave/cli/turns/turn_queue.h"
#include "conclave/cli/verbs/recipe_rights.h"
#include "conclave/cli/verbs/verb_table.h"
#include "conclave/lock/detached_lock.h"
#include "conclave/lock/lock_list.h"
#include "conclave/lock/lock_token.h"
#include "conclave/lock/mutex.h"

namespace conclave::cli {
namespace {

// The flags of `lock` and `unlock`, but for those that supervisor_options() reads.
struct LockFlags {
  enum class Action : std::uint8_t { hold, detach, list, take_away, renew, downgrade, unlock };
  Action action = Action::hold;
  std::string name{};  // empty only for --list
  std::string format{};
  runner::LockRequest request{};  // to hold or to detach
  std::int64_t fence = 0;         // of --break
  std::string token{};
  std::chrono::milliseconds request_timeout{};
};

Result<LockFlags> lock_flags(const Arguments& arguments) {
  using enum LockFlags::Action;
  const auto wrong = [](const std::string& why) {
    return Error{Errc::invalid_argument, why + "; see conclave lock --help"};
  };
  LockFlags flags{.format = arguments.text("write-out"),
                  .request_timeout = arguments.duration("command-timeout")};
  if (arguments.verb->name == "unlock") {
    flags.action = unlock;
    flags.token = arguments.operands.at(1);
  } else if (arguments.is_set("list") || arguments.is_set("detach")) {
    flags.action = arguments.is_set("list") ? list : detach;
    const Result<bool> json = wants_json(arguments, flags.action == list ? "--list" : "--detach");
    if (!json) return json.error();
  } else if (arguments.has("break")) {
    flags.action = take_away;
    flags.fence = arguments.number("break");
  } else if (arguments.has("renew") || arguments.has("downgrade")) {
    flags.action = arguments.has("renew") ? renew : downgrade;
    flags.token = arguments.text(flags.action == renew ? "renew" : "downgrade");
  }
  if (arguments.operands.empty()) {
    if (flags.action == list) return flags;
    return wrong("too few arguments: conclave lock NAME");
  }
  flags.name = arguments.operands.front();
  if (flags.name.empty()) return Error{Errc::invalid_argument, "NAME must not be empty"};
  if (flags.action != hold && flags.action != detach) return flags;
  if (flags.action == detach && !arguments.has("ttl")) {
    return wrong("--detach needs --ttl, the time for which the lock stays held");
  }
  auto& [names, label, shared] = flags.request;
  names = {flags.name};
  label = arguments.text("label");
  if (label.empty() && !arguments.command.empty()) label = arguments.command.front();
  shared = arguments.is_set("shared");
  if (!arguments.has("also")) return flags;
  const std::string also = arguments.text("also");
  for (const std::string_view name : items_of(also, ',')) {
    // It may be a variable that is not set.
    if (name.empty()) return wrong("--also has an empty name");
    if (std::ranges::find(names, name) == names.end()) names.emplace_back(name);
    if (names.size() > 32) return wrong("at most 32 locks can be taken at once");
  }
  return flags;
}

int take_lock(const Invocation& invocation, const LockFlags& flags) {
  const Arguments& arguments = invocation.arguments;
  const auto options = supervisor_options(invocation);
  if (!options) return fail(options.error());
  if (flags.action == LockFlags::Action::detach) {
    const auto print_token = [&](const DetachedLock& lock) {
      Json json = Json::object().add("name", flags.name).add("token", lock.token);
      json.add("fence", lock.guard.fence().revision).add("ttl_s", options->ttl.count());
      return print(flags.format == "json" ? json.line() : lock.token + "\n");
    };
    return finish(arguments, runner::take_detached_lock(*options, flags.request, print_token));
  }
  const auto printer = printer_of(arguments);
  if (!printer) return fail(printer.error());
  // The simple format has only the key; the others have the store's whole record of it.
  const auto print_key = [&](Client& client, const std::string& key) {
    if (flags.format == "simple") return print(key + "\n");
    const auto reply = read_key(client, arguments, key);
    return reply ? print((*printer)->get(*reply)) : fail(reply.error());
  };
  return finish(arguments, runner::hold_lock(*options, flags.request, print_key));
}

int list_queue(Client& client, const LockFlags& flags) {
  const auto queue = Mutex::list(client, flags.name);
  if (!queue) return fail(of_store(queue.error()));
  return print(flags.format == "json" ? queue_json(flags.name, *queue)
                                      : queue_text(flags.name, *queue));
}

int list_all_locks(Client& client, bool in_json) {
  auto list = list_locks(client);
  if (!list) {
    Error error = of_store(list.error());
    if (error.reason == ErrorReason::missing_right) {
      error.message += "; without a NAME, --list needs the right to read all keys";
    }
    return fail(error);
  }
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

int use_token(Client& client, const Arguments& arguments, const LockFlags& flags) {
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
  Error error = with_needed_rights(arguments, of_store(done.error()));
  if (error.reason == ErrorReason::missing_right) {
    error.message += ", also for the token's other locks";
  }
  return fail(error);
}

}  // namespace

// Also serves `unlock`.
int run_lock(const Invocation& invocation) {
  using enum LockFlags::Action;
  const auto flags = lock_flags(invocation.arguments);
  if (!flags) return fail(flags.error());
  if (flags->action == hold || flags->action == detach) return take_lock(invocation, *flags);
  if (flags->action != list && flags->action != take_away) {
    const auto guard = locks::guard_of_token(flags->name, flags->token);
    if (!guard) return fail(guard.error());
  }
  auto client = connect(invocation.arguments);
  if (!client) return fail(client.error());
  if (flags->action == take_away) return break_holder(*client, flags->name, flags->fence);
  if (flags->action != list) return use_token(*client, invocation.arguments, *flags);
  return flags->name.empty() ? list_all_locks(*client, flags->format == "json")
                             : list_queue(*client, *flags);
}

}  // namespace conclave::cli
