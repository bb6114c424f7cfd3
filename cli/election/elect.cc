#include <chrono>
#include <cstdio>
#include <string>

#include "conclave/base/text/text.h"
#include "conclave/cli/election/election_operator.h"
#include "conclave/cli/registry/check_flags.h"
#include "conclave/cli/turns/queue_text.h"
#include "conclave/cli/turns/supervised.h"
#include "conclave/cli/turns/turn_queue.h"
#include "conclave/cli/verbs/verb_table.h"
#include "conclave/election/election.h"
#include "conclave/runner/policies/election.h"

namespace conclave::cli {
namespace {

// The leader's key as the store has it at a revision (0: the newest). If the key cannot be read, or
// the format shows only key and value, makes the reply from `leader`.
etcdserverpb::RangeResponse leader_reply(Client& client, const Arguments& arguments,
                                         const Leader& leader, std::int64_t revision) {
  if (arguments.text("write-out") != "simple") {
    etcdserverpb::RangeRequest request;
    request.set_key(leader.key);
    request.set_revision(revision);
    const auto reply = call<etcdserverpb::RangeResponse>(
        client, arguments, "/etcdserverpb.KV/Range", request, CallKind::read);
    if (reply && reply->kvs_size() > 0) return *reply;
  }
  etcdserverpb::RangeResponse known;
  known.mutable_header()->set_revision(leader.mod_revision);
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
    auto reply = leader_reply(*client, arguments, *change->leader, change->leader->mod_revision);
    reply.clear_count();
    if (const int status = print((*printer)->get(reply)); status != 0) return status;
  }
}

// Prints the present leader's value, for scripts; with --write-out json, everything that is known
// about the leader.
int show_leader(const Arguments& arguments, const std::string& name) {
  const Result<bool> json = wants_json(arguments, "--leader");
  if (!json) return fail(json.error());
  auto client = connect(arguments);
  if (!client) return fail(client.error());
  const auto leader = Election::leader(*client, name);
  if (!leader) return fail(of_store(leader.error()));
  int status = 0;
  if (*json) {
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
  return print((*printer)->get(leader_reply(client, arguments, leader, 0)));
}

// Errors: invalid_argument, naming the flag.
Result<runner::ElectionRequest> election_request(const Arguments& arguments) {
  for (const char* flag : {"on-leader", "on-follower", "on-demote", "priority-from"}) {
    if (arguments.has(flag) && trimmed(arguments.text(flag)).empty()) {
      return Error{Errc::invalid_argument, std::string("--") + flag + " takes a shell line"};
    }
  }
  const auto check = check_options(arguments);
  if (!check) return check.error();
  runner::ElectionRequest request{.candidate = {.name = arguments.operands.at(0),
                                                .value = arguments.operands.at(1),
                                                .rank = arguments.number("priority"),
                                                .preempts = arguments.is_set("preempt"),
                                                .stays = arguments.is_set("stay")},
                                  .check = *check,
                                  .priority_from = arguments.text("priority-from"),
                                  .on_leader = arguments.text("on-leader"),
                                  .on_follower = arguments.text("on-follower"),
                                  .on_demote = arguments.text("on-demote"),
                                  .endpoints = endpoints_of(arguments)};
  if (arguments.has("register")) request.service = arguments.text("register");
  if (arguments.has("hook-timeout")) {
    const std::chrono::milliseconds timeout = arguments.duration("hook-timeout");
    if (timeout.count() <= 0 || timeout > std::chrono::hours(8760)) {
      return Error{Errc::invalid_argument, "--hook-timeout is longer than 0, and at most 8760h"};
    }
    request.hook_timeout = timeout;
  }
  return request;
}

// A flag of a check that never runs would let the user believe that something is checked.
Result<void> refuse_unused_check_flags(const Arguments& arguments) {
  for (const Flag& flag : kCheckFlags) {
    const bool is_pace = flag.name == "check-interval" || flag.name == "check-timeout";
    const bool has_use = arguments.has("check") || (is_pace && arguments.has("priority-from"));
    if (arguments.has(flag.name) && !has_use) {
      return Error{Errc::invalid_argument, std::string("--").append(flag.name) + " needs --check"};
    }
  }
  return {};
}

int campaign(const Invocation& invocation) {
  const Arguments& arguments = invocation.arguments;
  if (const auto printer = printer_of(arguments); !printer) return fail(printer.error());
  const auto options = supervisor_options(invocation);
  if (!options) return fail(options.error());
  const auto request = election_request(arguments);
  if (!request) return fail(request.error());
  const auto print = [&](Client& client, const Leader& leader) {
    return print_leader(client, arguments, leader);
  };
  return finish(arguments, runner::run_candidate(*options, *request, print));
}

}  // namespace

int run_elect(const Invocation& invocation) {
  const Arguments& arguments = invocation.arguments;
  if (const auto good = refuse_unused_check_flags(arguments); !good) return fail(good.error());
  if (arguments.operands.empty()) {
    if (arguments.is_set("list")) return list_elections(arguments, "");
    return fail({Errc::invalid_argument, "elect needs a NAME; only --list goes without one"});
  }
  const std::string& name = arguments.operands.at(0);
  if (name.empty()) return fail({Errc::invalid_argument, "NAME must not be empty"});
  if (arguments.is_set("listen")) return listen(arguments, name);
  if (arguments.is_set("leader")) return show_leader(arguments, name);
  if (arguments.is_set("list")) return list_elections(arguments, name);
  if (arguments.has("hand-over")) return hand_over_election(arguments, name);
  if (arguments.has("break")) return break_holder(arguments, name);
  if (arguments.operands.size() == 2) return campaign(invocation);
  return fail({Errc::invalid_argument,
               "elect needs a VALUE to stand for, or one of --leader, --listen, --list, --break"});
}

}  // namespace conclave::cli
