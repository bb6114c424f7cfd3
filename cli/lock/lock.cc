#include "conclave/runner/policies/lock.h"

#include <algorithm>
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

// In the simple format, prints only the key; in the others, the store's whole record of it.
int print_key(Client& client, const Arguments& arguments, const std::string& key) {
  if (arguments.text("write-out") == "simple") return print(key + "\n");
  auto printer = printer_of(arguments);
  if (!printer) return fail(printer.error());
  etcdserverpb::RangeRequest request;
  request.set_key(key);
  auto reply = call<etcdserverpb::RangeResponse>(client, arguments, "/etcdserverpb.KV/Range",
                                                 request, CallKind::read);
  if (!reply) return fail(reply.error());
  return print((*printer)->get(*reply));
}

Error lock_usage(std::string text) {
  return {Errc::invalid_argument, std::move(text) + "; see conclave lock --help"};
}

// An empty name in --also is refused: it may be a variable that is not set.
Result<runner::LockRequest> lock_request(const Arguments& arguments) {
  runner::LockRequest request{.names = {arguments.operands.front()},
                              .label = arguments.text("label"),
                              .shared = arguments.is_set("shared")};
  if (request.label.empty() && !arguments.command.empty())
    request.label = arguments.command.front();
  if (!arguments.has("also")) return request;
  const std::string text = arguments.text("also");
  std::vector<std::string>& names = request.names;
  for (const std::string_view name : items_of(text, ',')) {
    if (name.empty()) return lock_usage("--also has an empty name");
    if (std::ranges::find(names, name) == names.end()) names.emplace_back(name);
    if (names.size() > 32) return lock_usage("at most 32 locks can be taken at once");
  }
  return request;
}

int list_queue(const Arguments& arguments, const std::string& name, bool in_json) {
  auto client = connect(arguments);
  if (!client) return fail(client.error());
  const auto queue = Mutex::list(*client, name);
  if (!queue) return fail(of_store(queue.error()));
  return print(in_json ? queue_json(name, *queue) : queue_text(name, *queue));
}

int list_all_locks(const Arguments& arguments, bool in_json) {
  auto client = connect(arguments);
  if (!client) return fail(client.error());
  auto list = list_locks(*client);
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

// For unlock, --renew and --downgrade.
int use_token(const Arguments& arguments, const std::string& action, const std::string& token) {
  const std::string& name = arguments.operands.front();
  if (const auto held = locks::guard_of_token(name, token); !held) return fail(held.error());
  auto client = connect(arguments);
  if (!client) return fail(client.error());
  const auto timeout = arguments.duration("command-timeout");
  Result<void> done;
  if (action == "renew") {
    const auto renewed = DetachedLock::renew(*client, name, token, timeout);
    if (!renewed) done = renewed.error();
  } else if (action == "downgrade") {
    done = DetachedLock::downgrade(*client, name, token, timeout);
  } else {
    done = DetachedLock::release(*client, name, token, timeout);
  }
  if (done) return 0;
  Error error = with_needed_rights(arguments, of_store(done.error()));
  if (error.reason == ErrorReason::missing_right) {
    error.message += ", also for the token's other locks";
  }
  return fail(error);
}

int take_lock(const Invocation& invocation) {
  const Arguments& arguments = invocation.arguments;
  const auto request = lock_request(arguments);
  if (!request) return fail(request.error());
  const auto options = supervisor_options(invocation);
  if (!options) return fail(options.error());
  if (!arguments.is_set("detach")) {
    if (const auto printer = printer_of(arguments); !printer) return fail(printer.error());
    const auto print = [&](Client& client, const std::string& key) {
      return print_key(client, arguments, key);
    };
    return finish(arguments, runner::hold_lock(*options, *request, print));
  }
  if (!arguments.has("ttl")) {
    return fail(lock_usage("--detach needs --ttl, the time for which the lock stays held"));
  }
  const auto print_token = [&](const DetachedLock& lock) {
    Json json = Json::object().add("name", request->names.front()).add("token", lock.token);
    json.add("fence", lock.guard.fence().revision).add("ttl_s", options->ttl.count());
    return print(arguments.text("write-out") == "json" ? json.line() : lock.token + "\n");
  };
  return finish(arguments, runner::take_detached_lock(*options, *request, print_token));
}

}  // namespace

int run_lock(const Invocation& invocation) {
  const Arguments& arguments = invocation.arguments;
  const bool lists = arguments.is_set("list");
  const bool is_text_or_json = lists || arguments.is_set("detach");
  const Result<bool> json = wants_json(arguments, lists ? "--list" : "--detach");
  if (is_text_or_json && !json) return fail(json.error());
  if (arguments.operands.empty()) {
    if (lists) return list_all_locks(arguments, *json);
    return fail(lock_usage("too few arguments: conclave lock NAME"));
  }
  const std::string& name = arguments.operands.front();
  if (name.empty()) return fail({Errc::invalid_argument, "NAME must not be empty"});
  if (lists) return list_queue(arguments, name, *json);
  if (arguments.has("break")) return break_holder(arguments, name);
  for (const char* action : {"renew", "downgrade"}) {
    if (arguments.has(action)) return use_token(arguments, action, arguments.text(action));
  }
  return take_lock(invocation);
}

int run_unlock(const Invocation& invocation) {
  return use_token(invocation.arguments, "unlock", invocation.arguments.operands.at(1));
}

}  // namespace conclave::cli
