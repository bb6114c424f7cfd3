#include <cstdio>
#include <optional>
#include <string_view>
#include <utility>

#include <unistd.h>

#include "conclave/base/bytes.h"
#include "conclave/cli/args/requests.h"
#include "conclave/cli/cluster/endpoints.h"

namespace conclave::cli {
namespace {

using namespace etcdserverpb;  // NOLINT: a file of calls with this package's messages

Error with_advice(Error error) {
  if (error.reason == ErrorReason::cluster_unhealthy) {
    error.message +=
        ": a member is unreachable, or has been connected to the others for less than 5 s; see "
        "conclave "
        "endpoint health --cluster";
  } else if (error.reason == ErrorReason::quorum_at_risk) {
    error.message += ": without it, the cluster would lose its quorum";
  } else if (error.reason == ErrorReason::learner_behind) {
    error.message += ": start it, or give it time to catch up, and ask again";
  } else if (error.code == Errc::not_found) {
    error.message += "; conclave member list prints the members' ids";
  } else if (error.code == Errc::unknown_outcome) {
    error.message += "; conclave member list shows whether it was carried out";
  }
  return error;
}

// Makes one call and prints the member that it has changed.
template <class Call>
int change_member(const Arguments& arguments, const Result<typename Call::Request>& request,
                  std::string_view what) {
  if (!request) return fail(request.error());
  return print_response(arguments,
                        [&](Client& client, const PrintOptions& options) -> Result<std::string> {
                          const auto reply = call<Call>(client, *request);
                          if (!reply) return with_advice(reply.error());
                          MemberChange made{.what = what, .member = request->id()};
                          *made.reply.mutable_header() = reply->header();
                          *made.reply.mutable_members() = reply->members();
                          return formatted(options, made);
                        });
}

template <class Request>
Result<Request> request_for_operand(const Arguments& arguments) {
  const auto member = member_operand(arguments);
  if (!member) return member.error();
  Request request;
  request.set_id(*member);
  return request;
}

int run_member_list(const Arguments& arguments) {
  return call_and_print<api::MemberListCall>(arguments, member_list_request(arguments));
}

int run_member_add(const Arguments& arguments) {
  const auto request = member_add_request(arguments);
  if (!request) return fail(request.error());
  return with_client(arguments, [&](Client& client, const PrintOptions& options) {
    const auto reply = call<api::MemberAddCall>(client, *request);
    if (!reply) return fail(with_advice(reply.error()));
    const std::string& name = arguments.operands.at(0);
    const int printed = print(formatted(options, *reply, name));
    if (printed != 0 || options.format != Format::simple) return printed;
    // On stderr: scripts read standard output, which has the same text as etcdctl's.
    std::fprintf(stderr,
                 "\nStart it with these flags and addresses and a data directory of its own:\n%s\n",
                 start_flags(name, *reply).c_str());
    if (const std::string peers = nameless_peers(*reply); !peers.empty()) {
      std::fprintf(stderr, "Not started yet, put the name before the = of: %s\n", peers.c_str());
    }
    return 0;
  });
}

int run_member_remove(const Arguments& arguments) {
  const int status = change_member<api::MemberRemoveCall>(
      arguments, request_for_operand<MemberRemoveRequest>(arguments), "removed from");
  if (status == 0 && ::isatty(STDERR_FILENO) == 1) {
    say("clients know only the endpoints that they were started with; give them the new ones");
  }
  return status;
}

int run_member_update(const Arguments& arguments) {
  return change_member<api::MemberUpdateCall>(arguments, member_update_request(arguments),
                                              "updated in");
}

int run_member_promote(const Arguments& arguments) {
  return change_member<api::MemberPromoteCall>(
      arguments, request_for_operand<MemberPromoteRequest>(arguments), "promoted in");
}

struct LeadingMember {
  std::uint64_t member = 0;
  inspect::MemberLink link;
};

// Finds the member that reports itself as the leader: only the leader can hand over the leadership.
Result<LeadingMember> find_leader(Client& client, const Arguments& arguments) {
  auto endpoints = asked_endpoints(client, arguments);
  if (!endpoints) return endpoints.error();
  std::optional<Error> silence;
  std::uint64_t elsewhere = 0;
  for (inspect::MemberLink& link : *endpoints) {
    auto reply = link.call<api::StatusCall>();
    if (!reply) {
      silence = reply.error();
      continue;
    }
    const std::uint64_t member = reply->header().member_id();
    if (reply->leader() == member) return LeadingMember{member, std::move(link)};
    if (reply->leader() != 0) elsewhere = reply->leader();
  }
  if (elsewhere != 0) {
    return Error{Errc::refused, "the leader, member " + hex(elsewhere) +
                                    ", is not among the addresses that answer; name its own with "
                                    "--endpoints, or use --cluster"};
  }
  return silence.value_or(Error{Errc::unavailable, "the cluster has no leader now; ask again"});
}

int run_move_leader(const Arguments& arguments) {
  const auto target = member_operand(arguments);
  if (!target) return fail(target.error());
  return with_client(arguments, [&](Client& client, const PrintOptions& options) {
    auto leader = find_leader(client, arguments);
    if (!leader) return fail(leader.error());
    etcdserverpb::MoveLeaderRequest request;
    request.set_targetid(*target);
    const auto reply = leader->link.call<api::MoveLeaderCall>(request, CallKind::write);
    if (!reply) {
      Error error = of_store(reply.error());
      if (error.reason == ErrorReason::not_a_voter) {
        error.message +=
            ": " + hex(*target) + " is not the id of a voting member; see conclave member list";
      } else if (error.code == Errc::unknown_outcome) {
        error.message += "; conclave endpoint status shows who leads now";
      }
      return fail(error);
    }
    return print(formatted(options, LeaderMove{leader->member, *target, *reply}));
  });
}

constexpr Flag kPeerUrlsRow{
    kPeerUrlsFlag,
    {.help = "addresses at which the other members reach this one, separated by commas"}};

constexpr Flag kPeerUrlFlags[] = {kPeerUrlsRow};

constexpr Flag kMemberAddFlags[] = {
    kPeerUrlsRow,
    {kLearnerFlag, {.help = "add a learner, which has no vote until conclave member promote"}}};

constexpr Flag kMemberListFlags[] = {{kConsistencyFlag,
                                      {.fallback = "l",
                                       .help = "l (linearizable) needs a majority of the members; "
                                               "s (serializable) asks only one member"}}};

constexpr std::string_view kMemberAddDetails =
    "Run this before you start the new member. NAME is the --name that you will start it with. "
    "From now on the new member counts towards the majority, unless you give --learner. "
    "If the cluster is a single conclaved, the new member gets its vote when it has caught up.\n"
    "\n"
    "The command prints the new member's settings twice: as etcd's variables on standard "
    "output, and as conclaved's flags on stderr.";

constexpr std::string_view kMemberRemoveDetails =
    "conclave member list shows each member's ID. A removed member cannot come back. To use its "
    "machine again, delete its data directory and add it as a new member.";

constexpr std::string_view kMoveLeaderDetails =
    "Makes the member ID the Raft leader. The current Raft leader must be among the endpoints; "
    "--cluster ensures that. The change takes a few milliseconds, during which writes wait or "
    "are refused.";

constexpr Verb kMemberVerbs[] = {
    {.name = "member list",
     .summary = "list the members of the cluster",
     .example = "  conclave member list -w table\n"
                "  conclave member list --consistency s --endpoints 10.0.0.3:2379",
     .flags = kMemberListFlags,
     .run = run_member_list},
    {.name = "member add",
     .operands = "NAME --peer-urls URLS",
     .operand_kinds = {ValueKind::name},
     .summary = "announce a new member",
     .details = kMemberAddDetails,
     .example = "  conclave member add m4 --peer-urls http://10.0.0.4:2380 --learner",
     .flags = kMemberAddFlags,
     .run = run_member_add},
    {.name = "member remove",
     .operands = "ID",
     .operand_kinds = {ValueKind::word},
     .summary = "remove a member",
     .details = kMemberRemoveDetails,
     .example = "  conclave member remove 8211f1d0f64f3269",
     .run = run_member_remove},
    {.name = "member update",
     .operands = "ID --peer-urls URLS",
     .operand_kinds = {ValueKind::word},
     .summary = "change the peer URLs of a member",
     .example = "  conclave member update 8211f1d0f64f3269 --peer-urls http://10.0.0.5:2380",
     .flags = kPeerUrlFlags,
     .run = run_member_update},
    {.name = "member promote",
     .operands = "ID",
     .operand_kinds = {ValueKind::word},
     .summary = "give a learner its vote",
     .details = "This fails until the learner has nearly caught up with the Raft leader.",
     .example = "  conclave member promote 8211f1d0f64f3269",
     .run = run_member_promote},
    {.name = "move-leader",
     .operands = "ID",
     .operand_kinds = {ValueKind::word},
     .summary = "make another member the Raft leader",
     .details = kMoveLeaderDetails,
     .example = "  conclave move-leader --cluster 8211f1d0f64f3269",
     .flags = kClusterFlags,
     .run = run_move_leader},
};

}  // namespace

extern constexpr VerbTable kMemberTable = kMemberVerbs;

}  // namespace conclave::cli
