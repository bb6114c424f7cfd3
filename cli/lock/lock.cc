#include <string>

#include "conclave/cli/turns/held_turn.h"
#include "conclave/cli/turns/queue_text.h"
#include "conclave/cli/turns/turn_queue.h"
#include "conclave/cli/verbs/verb_table.h"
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

}  // namespace

int run_lock(const Invocation& invocation) {
  const Arguments& arguments = invocation.arguments;
  const std::string& name = arguments.operands.at(0);
  if (name.empty()) return fail({Errc::invalid_argument, "NAME must not be empty"});
  if (arguments.is_set("list")) return list_queue(arguments, name);
  if (arguments.has("break")) return break_holder(arguments, name);
  std::string label = arguments.text("label");
  if (label.empty() && !arguments.command.empty()) label = arguments.command.front();
  const std::string what = "the lock " + name_text(name);
  return run_turn<Lock>(
      invocation,
      {.what = what,
       .wait =
           [&](Client&, Session& session, const WaitTerms& terms) {
             Mutex mutex(session, name, {.label = label});
             return terms.only_if_free ? mutex.try_acquire()
                                       : mutex.acquire(queue_options(name, terms));
           },
       .obstacle = [&](Client& client) { return obstacle_in_queue(client, name, what); },
       .holding =
           [&](const Lock& lock) { return fenced_holding(lock, what, "CONCLAVE_LOCK_NAME", name); },
       .give_up = [](Lock& lock) { return lock.release(); },
       .print = [&](Client& client,
                    const Lock& lock) { return print_key(client, arguments, lock.key()); }});
}

}  // namespace conclave::cli
