#include <algorithm>
#include <chrono>
#include <string>
#include <vector>

#include "conclave/cli/args/input_rules.h"
#include "conclave/cli/format/json_value.h"
#include "conclave/cli/turns/held_turn.h"
#include "conclave/cli/turns/queue_text.h"
#include "conclave/cli/turns/turn_queue.h"
#include "conclave/cli/verbs/recipe_rights.h"
#include "conclave/cli/verbs/verb_table.h"
#include "conclave/lock/detached_lock.h"
#include "conclave/lock/lock_list.h"
#include "conclave/lock/lock_token.h"
#include "conclave/lock/multi_mutex.h"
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

// The flag that asks for something else than to run a command under the lock; "": none.
Result<std::string> lock_action(const Arguments& arguments) {
  const auto given = [&](const std::string& flag) {
    const bool boolean = flag == "list" || flag == "detach" || flag == "shared";
    return boolean ? arguments.is_set(flag) : arguments.has(flag);
  };
  std::string action;
  for (const char* flag : {"renew", "downgrade", "detach", "list", "break"}) {
    if (!given(flag) || action == "list") continue;
    if (!action.empty()) return lock_usage("--" + action + " does not go with --" + flag);
    action = flag;
  }
  if (action.empty()) return action;
  std::vector<std::string> others;
  if (action != "detach") others = {"shared", "also"};
  if (action == "renew" || action == "downgrade") others.emplace_back("ttl");
  if (action != "list" && action != "break") {
    if (!arguments.command.empty()) return lock_usage("--" + action + " runs no COMMAND");
    others.emplace_back("max-runtime");
  }
  const auto other = std::ranges::find_if(others, given);
  if (other != others.end()) return lock_usage("--" + action + " does not go with --" + *other);
  return action;
}

// NAME and those of --also. An empty one is refused: it may be a variable that is not set.
Result<std::vector<std::string>> lock_names(const Arguments& arguments) {
  std::vector<std::string> names{arguments.operands.front()};
  if (!arguments.has("also")) return names;
  const std::string text = arguments.text("also");
  for (std::size_t from = 0; from <= text.size();) {
    const std::size_t comma = std::min(text.find(',', from), text.size());
    const auto name = as_meant(InputKind::name, text.substr(from, comma - from), "--also");
    if (!name) return name.error();
    if (name->empty()) return lock_usage("--also has an empty name");
    if (std::ranges::find(names, *name) == names.end()) names.push_back(*name);
    if (names.size() > 32) return lock_usage("at most 32 locks can be taken at once");
    from = comma + 1;
  }
  return names;
}

std::string locks_text(const std::vector<std::string>& names) {
  std::string text = names.size() == 1 ? "the lock " : "the locks ";
  for (const std::string& name : names) {
    if (&name != &names.front()) text += ", ";
    text += name_text(name);
  }
  return text;
}

// Other readers are not in a reader's way, but a writer who waits for them is.
std::string obstacle_of_reader(Client& client, const std::string& name, const std::string& what) {
  const auto queue = Mutex::list(client, name);
  if (!queue) return {};
  const auto writer = std::ranges::find(queue->contenders, false, &Contender::shared);
  if (writer == queue->contenders.end()) return {};
  if (writer->holds) return what + " is " + holder_text(*writer);
  return what + " is held by readers, and a writer waits: " + contender_text(*writer);
}

std::string obstacle_of_locks(Client& client, const std::vector<std::string>& names, bool shared) {
  const auto obstacle = shared ? obstacle_of_reader : obstacle_in_queue;
  for (const std::string& name : names) {
    std::string text = obstacle(client, name, "the lock " + name_text(name));
    if (!text.empty()) return text;
  }
  return {};
}

// The store does not say which of several names the user has no right to.
template <class Turn>
Result<Turn> with_rights_to_all(Result<Turn> turn, const std::vector<std::string>& names) {
  if (turn || names.size() == 1 || turn.error().reason != ErrorReason::missing_right) return turn;
  return Error{Errc::permission_denied,
               turn.error().message + "; the user needs readwrite on NAME/ for each of the names"};
}

int list_all_locks(const Arguments& arguments) {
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
  if (arguments.text("write-out") == "json") {
    const auto json = [](const ListedQueue& one) { return queue_object(one.name, one.queue); };
    Json out = Json::object().add("revision", list->revision);
    return print(out.add("locks", Json::array(list->queues, json)).line());
  }
  std::string text;
  for (const ListedQueue& one : list->queues) text += queue_text(name_text(one.name), one.queue);
  return print(text.empty() ? "no lock is held\n" : text);
}

// For unlock, --renew and --downgrade.
int use_token(const Arguments& arguments, const std::string& action, const std::string& given) {
  const std::string& name = arguments.operands.front();
  const std::string token = as_meant(InputKind::word, given, "the token").value();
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
  if (error.reason == ErrorReason::missing_right)
    error.message += ", also for the token's other locks";
  return fail(error);
}

Outcome take_detached(const Arguments& arguments, Client& client, const Signals& signals,
                      const std::vector<std::string>& names, std::chrono::seconds ttl) {
  const std::string& name = names.front();
  const std::string what = locks_text(names);
  const DetachOptions options{.ttl = ttl,
                              .label = arguments.text("label"),
                              .shared = arguments.is_set("shared"),
                              .also = {names.begin() + 1, names.end()}};
  const auto take = [&](Client&, Session& session, const WaitTerms& terms) {
    return with_rights_to_all(
        terms.only_if_free
            ? DetachedLock::try_acquire(session, name, options)
            : DetachedLock::acquire(session, name, options, queue_options(name, terms)),
        names);
  };
  StopOnSignal waiting(signals);
  // A waiter that is killed must not keep its place for the lock's long TTL.
  auto won = TurnWait(arguments, what, std::chrono::seconds(10), waiting.token())
                 .win<DetachedLock>(client, take);
  const auto signal = waiting.finish();
  if (!won) {
    if (signal) return {.signal = *signal};
    return {.status = wait_failed(arguments, what, won.error(), [&] {
              return obstacle_of_locks(client, names, options.shared);
            })};
  }
  const DetachedLock& lock = won->turn;
  Json json = Json::object().add("name", name).add("token", lock.token);
  json.add("fence", lock.guard.fence().revision).add("ttl_s", ttl.count());
  const std::string text = arguments.text("write-out") == "json" ? json.line() : lock.token + "\n";
  const Outcome outcome = signal ? Outcome{.signal = *signal} : Outcome{.status = print(text)};
  // Nobody has the token, so nobody else could release the lock.
  if ((signal || outcome.status != 0) && !DetachedLock::release(client, name, lock.token)) {
    remark(what + " may still be held, with the token " + lock.token);
  }
  return outcome;
}

int run_detached(const Arguments& arguments, const std::vector<std::string>& names) {
  if (!arguments.has("ttl")) {
    return fail(lock_usage("--detach needs --ttl, the time for which the lock stays held"));
  }
  const auto ttl = ttl_of(arguments);
  if (!ttl) return fail(ttl.error());
  if (const auto status = conflict_status_of(arguments); !status) return fail(status.error());
  auto options = client_options(arguments);
  if (!options) return fail(options.error());
  const Signals signals(/*with_command=*/false);
  ignore_broken_pipes();
  // In a scope of its own: session and client are closed before a signal ends this process.
  const Outcome outcome = [&]() -> Outcome {
    auto client = Client::connect(std::move(*options));
    if (!client) return {.status = fail(client.error())};
    return take_detached(arguments, *client, signals, names, *ttl);
  }();
  if (outcome.signal != 0) die_by(outcome.signal);
  return outcome.status;
}

// With one name and without --shared, a MultiMutex makes the requests of a Mutex.
int run_attached(const Invocation& invocation, const std::vector<std::string>& names) {
  const Arguments& arguments = invocation.arguments;
  const std::string& name = names.front();
  std::string label = arguments.text("label");
  if (label.empty() && !arguments.command.empty()) label = arguments.command.front();
  const std::string what = locks_text(names);
  return run_turn<MultiLock>(
      invocation,
      {.what = what,
       .wait =
           [&](Client&, Session& session, const WaitTerms& terms) {
             MultiMutex mutex(session, names,
                              {.label = label, .shared = arguments.is_set("shared")});
             return with_rights_to_all(terms.only_if_free
                                           ? mutex.try_acquire()
                                           : mutex.acquire(queue_options(name, terms)),
                                       names);
           },
       .obstacle =
           [&](Client& client) {
             return obstacle_of_locks(client, names, arguments.is_set("shared"));
           },
       .holding =
           [&](const MultiLock& lock) {
             Holding holding = fenced_holding(lock, what, "CONCLAVE_LOCK_NAME", name);
             holding.environment.emplace_back("CONCLAVE_LOCK_TOKEN",
                                              locks::token_of({lock.key(), lock.fence()}));
             return holding;
           },
       .give_up = [](MultiLock& lock) { return lock.release(); },
       .print = [&](Client& client,
                    const MultiLock& lock) { return print_key(client, arguments, lock.key()); }});
}

}  // namespace

int run_lock(const Invocation& invocation) {
  const Arguments& arguments = invocation.arguments;
  const Result<std::string> action = lock_action(arguments);
  if (!action) return fail(action.error());
  const std::string format = arguments.text("write-out");
  if ((*action == "list" || *action == "detach") && format != "simple" && format != "json") {
    return fail({Errc::invalid_argument, "--" + *action + " goes with --write-out simple or json"});
  }
  if (arguments.operands.empty()) {
    if (*action == "list") return list_all_locks(arguments);
    return fail(lock_usage("too few arguments: conclave lock NAME"));
  }
  const std::string& name = arguments.operands.front();
  if (name.empty()) return fail({Errc::invalid_argument, "NAME must not be empty"});
  if (*action == "list") return list_queue(arguments, name);
  if (*action == "break") return break_holder(arguments, name);
  if (*action == "renew" || *action == "downgrade") {
    return use_token(arguments, *action, arguments.text(*action));
  }
  const auto names = lock_names(arguments);
  if (!names) return fail(names.error());
  return *action == "detach" ? run_detached(arguments, *names) : run_attached(invocation, *names);
}

int run_unlock(const Invocation& invocation) {
  return use_token(invocation.arguments, "unlock", invocation.arguments.operands.at(1));
}

}  // namespace conclave::cli
