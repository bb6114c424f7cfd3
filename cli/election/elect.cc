#include <optional>
#include <string>

#include "conclave/cli/election/candidacy_flags.h"
#include "conclave/cli/election/election_operator.h"
#include "conclave/cli/turns/held_turn.h"
#include "conclave/cli/turns/queue_text.h"
#include "conclave/cli/turns/turn_queue.h"
#include "conclave/cli/verbs/verb_table.h"
#include "conclave/election/election.h"

namespace conclave::cli {
namespace {

// Reads the leader's key at a revision (0: the newest). If the key no longer exists, makes the
// reply from `leader`.
Result<etcdserverpb::RangeResponse> leader_reply(Client& client, const Arguments& arguments,
                                                 const Leader& leader, std::int64_t revision) {
  etcdserverpb::RangeRequest request;
  request.set_key(leader.key);
  request.set_revision(revision);
  auto reply = call<etcdserverpb::RangeResponse>(client, arguments, "/etcdserverpb.KV/Range",
                                                 request, CallKind::read);
  if (reply && reply->kvs_size() > 0) return reply;
  etcdserverpb::RangeResponse known;
  known.mutable_header()->set_revision(revision);
  auto* kv = known.add_kvs();
  kv->set_key(leader.key);
  kv->set_value(leader.value);
  kv->set_create_revision(leader.fence.revision);
  kv->set_mod_revision(leader.mod_revision);
  kv->set_lease(leader.lease);
  return known;
}

int listen(const Arguments& arguments, const std::string& name) {
  auto printer = printer_of(arguments);
  if (!printer) return fail(printer.error());
  auto client = connect(arguments);
  if (!client) return fail(client.error());
  const bool simple = arguments.text("write-out") == "simple";
  // The observer would wait for ever for an unreachable store. This read comes first, so that a
  // wrong endpoint gives an error.
  if (const auto reached = Election::leader(*client, name); !reached) return fail(reached.error());
  Observer observer = Election::observe(*client, name);
  for (;;) {
    const auto change = observer.next();
    if (!change) return fail(change.error());
    if (change->gap) std::fputs("conclave: leaders may have been missed here\n", stderr);
    if (!change->leader) {
      if (!arguments.is_set("vacancies")) continue;
      // A reply without a key; as text, two empty lines in the place of key and value.
      etcdserverpb::RangeResponse nobody;
      nobody.mutable_header()->set_revision(change->revision);
      const int status = simple ? print(std::string("\n\n")) : print((*printer)->get(nobody));
      if (status != 0) return status;
      continue;
    }
    if (simple) {
      etcdserverpb::RangeResponse reply;
      auto* kv = reply.add_kvs();
      kv->set_key(change->leader->key);
      kv->set_value(change->leader->value);
      if (const int status = print((*printer)->get(reply)); status != 0) return status;
      continue;
    }
    auto reply = leader_reply(*client, arguments, *change->leader, change->leader->mod_revision);
    if (!reply) return fail(reply.error());
    reply->clear_count();
    if (const int status = print((*printer)->get(*reply)); status != 0) return status;
  }
}

// Prints the present leader's value, for scripts; with --write-out json, everything that is known
// about the leader.
int show_leader(const Arguments& arguments, const std::string& name) {
  const std::string format = arguments.text("write-out");
  if (format != "simple" && format != "json") {
    return fail({Errc::invalid_argument, "--leader goes with --write-out simple or json"});
  }
  auto client = connect(arguments);
  if (!client) return fail(client.error());
  const auto leader = Election::leader(*client, name);
  if (!leader) return fail(of_store(leader.error()));
  int status = 0;
  if (format == "json") {
    status = print(leader_json(name, *leader));
  } else if (*leader) {
    status = print((*leader)->value + "\n");
  }
  if (status != 0 || *leader) return status;
  return fail({Errc::not_found, "nobody leads " + name_text(name)});
}

int print_leader(Client& client, const Arguments& arguments, const Leader& leader) {
  auto printer = printer_of(arguments);
  if (!printer) return fail(printer.error());
  auto reply = leader_reply(client, arguments, leader, 0);
  if (!reply) return fail(reply.error());
  return print((*printer)->get(*reply));
}

// The function for --listen, --leader, --list or --break, if one is given: `elect` does not
// campaign then.
using Look = int (*)(const Arguments&, const std::string& name);
std::optional<Look> look_of(const Arguments& arguments) {
  if (arguments.is_set("listen")) return listen;
  if (arguments.is_set("leader")) return show_leader;
  if (arguments.is_set("list")) return list_elections;
  if (arguments.has("hand-over")) return hand_over_election;
  if (arguments.has("break")) return break_holder;
  return std::nullopt;
}

}  // namespace

int run_elect(const Invocation& invocation) {
  const Arguments& arguments = invocation.arguments;
  if (const auto good = check_election_flags(arguments); !good) return fail(good.error());
  if (arguments.operands.empty()) return list_elections(arguments, "");
  const std::string& name = arguments.operands.at(0);
  if (name.empty()) return fail({Errc::invalid_argument, "NAME must not be empty"});
  if (const auto look = look_of(arguments)) {
    if (arguments.operands.size() > 1) {
      return fail({Errc::invalid_argument,
                   "a VALUE is for a candidate, not for --listen, --leader, "
                   "--list and --break"});
    }
    return (*look)(arguments, name);
  }
  if (arguments.operands.size() < 2) {
    return fail(
        {Errc::invalid_argument,
         "elect needs a VALUE to stand for, or one of --leader, --listen, --list, --break"});
  }
  if (candidacy_flag(arguments) != nullptr) return run_candidacy(invocation);
  const std::string& value = arguments.operands.at(1);
  const std::string what = "the leadership " + name_text(name);
  return run_turn<Leadership>(
      invocation,
      {.what = what,
       .wait =
           [&](Client&, Session& session, const WaitTerms& terms) {
             const StandOptions options{.priority = arguments.number("priority"),
                                        .preempt = arguments.is_set("preempt"),
                                        .only_if_free = terms.only_if_free,
                                        .wait = terms.only_if_free ? AcquireOptions{terms.stop}
                                                                   : queue_options(name, terms)};
             Result<Leadership> term = Election(session, name).stand(value, options);
             if (term || (options.priority == 0 && !options.preempt)) return term;
             return Result<Leadership>(with_election_rights(name, term.error()));
           },
       .obstacle = [&](Client& client) { return obstacle_in_queue(client, name, what); },
       .holding =
           [&](const Leadership& term) {
             Holding holding = fenced_holding(term, what, "CONCLAVE_ELECTION_NAME", name);
             holding.asked_back = term.asked_to_resign();
             return holding;
           },
       .give_up = [](Leadership& term) { return term.resign(); },
       .print =
           [&](Client& client, const Leadership& term) {
             return print_leader(client, arguments,
                                 {.key = term.key(), .value = value, .fence = term.fence()});
           }});
}

}  // namespace conclave::cli
