#include "conclave/setup/members.h"

#include <algorithm>
#include <chrono>
#include <thread>

#include "conclave/base/text/display.h"
#include "conclave/base/text/format.h"
#include "conclave/client/api_call.h"
#include "conclave/runner/guardian/notice.h"
#include "conclave/setup/diagnosis.h"
#include "conclave/setup/issuer.h"
#include "conclave/setup/member_responses.h"
#include "conclave/setup/membership_plan.h"

namespace conclave::setup {
namespace {

// The cluster refuses a change until its members have been connected for five seconds. With
// `awaits_vote`, this also waits for the promotion of a learner that the change depends on.
template <class Call>
Result<typename Call::Response> change_members(Client& client,
                                               const typename Call::Request& request,
                                               bool awaits_vote = false) {
  for (int attempts_left = 15;; --attempts_left) {
    auto reply = client::call<Call>(client, request);
    if (reply || attempts_left == 0) return reply;
    const bool lacks_vote = awaits_vote && reply.error().reason == ErrorReason::quorum_at_risk;
    if (!lacks_vote && reply.error().reason != ErrorReason::cluster_unhealthy) return reply;
    std::this_thread::sleep_for(std::chrono::seconds(1));
  }
}

// If the cluster is unhealthy because another member is down, returns an error that names it.
Error naming_dead_member(Error error, const Site& site, const Member& changed, const char* cure) {
  if (error.reason != ErrorReason::cluster_unhealthy) return error;
  for (const Member& one : site.members) {
    if (one == changed || is_open(one.client_url())) continue;
    return refusal(
        formatted("the member {0} is down. Start it, or if it is lost, {1} {0}", one.name, cure));
  }
  return error;
}

Result<void> remove_from_cluster(Issuer& issuer, Client& client, const Member& member,
                                 const std::vector<ListedMember>& listed) {
  const ListedMember* const found = find_listed(listed, member);
  if (found == nullptr) return {};
  issuer.announce("remove the member " + member.text());
  etcdserverpb::MemberRemoveRequest removal;
  removal.set_id(found->id);
  if (issuer.is_dry_run) return {};
  auto removed = change_members<api::MemberRemoveCall>(client, removal, listed.size() == 2);
  // If the request went to the member being removed, that member may stop before it responds.
  if (!removed && removed.error().code == Errc::unknown_outcome) {
    removed = change_members<api::MemberRemoveCall>(client, removal, listed.size() == 2);
    if (!removed && removed.error().code == Errc::not_found) return {};
  }
  if (removed) return {};
  return naming_dead_member(removed.error(), issuer.site, member, "run conclave setup remove");
}

Result<void> add_to_cluster(Issuer& issuer, Client& client, const Member& member) {
  issuer.announce("add the member " + member.text());
  etcdserverpb::MemberAddRequest addition;
  addition.add_peerurls(member.peer_url().text());
  addition.set_late_vote(true);
  if (issuer.is_dry_run) return {};
  const auto added = change_members<api::MemberAddCall>(client, addition);
  if (!added) return naming_dead_member(added.error(), issuer.site, member, "give --replaces");
  if (added->member().islearner()) {
    remark(member.name + " is a learner at first, and gets its vote when it has caught up");
  } else if (std::ranges::count(added->members(), false, &etcdserverpb::Member::islearner) == 2) {
    remark("warning: the cluster has no majority until " + member.name +
           " runs, so install its bundle at once");
  }
  return {};
}

Result<Issuer> open_with_cluster(const IssuingOptions& options) {
  Result<Issuer> issuer = Issuer::open(options);
  if (issuer && issuer->site.members.empty())
    return refusal("conclave setup has made no cluster in " + issuer->directory.string());
  return issuer;
}

void remark_on_addresses(const Site& before, const Site& after) {
  if (before.endpoints() == after.endpoints()) return;
  remark("the other machines have the former addresses; renew their bundles, and install those");
}

}  // namespace

Result<void> set_up_member(const IssuingOptions& options, const std::string& former_name,
                           const std::string& new_member) {
  const Result<Member> successor = Member::parse(new_member);
  if (!successor) return successor.error();
  Result<Issuer> issuer = open_with_cluster(options);
  if (!issuer) return issuer.error();
  const Site before = issuer->site;
  const MemberRequest request{*successor, former_name, options.is_only_if_needed};
  if (Result<void> good = check_request(before, request); !good) return good;
  Result<Client> client = issuer->connect();
  if (!client) return client.error();
  if (Result<void> done = issuer->share_revocations(*client); !done) return done;
  const Result<std::vector<ListedMember>> listed = list_members(*client);
  if (!listed) return listed.error();
  const Member* const former = before.find(former_name);
  const Result<MembershipPlan> plan =
      plan_member(before, *listed, request, former != nullptr && is_open(former->client_url()));
  if (!plan) return plan.error();
  for (const std::string& line : plan->remarks) remark(line);
  Result<void> done;
  if (plan->leaving) {
    if (is_open(plan->leaving->client_url()))
      return refusal("the member " + former_name +
                     " is running; stop it first if you mean to replace it");
    done = remove_from_cluster(*issuer, *client, *plan->leaving, *listed);
  }
  issuer->site = plan->site;
  if (done && plan->adds) done = add_to_cluster(*issuer, *client, *successor);
  // A new member always gets a new key. Write its bundle before the site file, because the site
  // file marks the change as finished.
  const bool is_new = plan->adds || before.replaced_names != plan->site.replaced_names;
  if (done) done = issuer->write_bundle(Bundle::Kind::member, successor->name, {}, is_new);
  if (done) done = issuer->write_site();
  if (done) done = issuer->write_administrator(issuer->site);
  if (done) done = issuer->update_member_bundles();
  if (done) remark_on_addresses(before, issuer->site);
  return issuer->finish(done, kInstallHint);
}

Result<void> remove_member(const IssuingOptions& options, const std::string& name) {
  Result<Issuer> issuer = open_with_cluster(options);
  if (!issuer) return issuer.error();
  const Site before = issuer->site;
  Result<Client> client = issuer->connect();
  if (!client) return client.error();
  if (Result<void> done = issuer->share_revocations(*client); !done) return done;
  const Result<std::vector<ListedMember>> listed = list_members(*client);
  if (!listed) return listed.error();
  const Result<MembershipPlan> plan = plan_removal(before, *listed, name);
  if (!plan) return plan.error();
  for (const std::string& line : plan->remarks) remark(line);
  Result<void> done;
  if (plan->leaving) done = remove_from_cluster(*issuer, *client, *plan->leaving, *listed);
  issuer->site = plan->site;
  if (done) done = issuer->write_site();
  if (done) done = issuer->update_member_bundles();
  if (done) remark_on_addresses(before, issuer->site);
  if (done && plan->leaving && issuer->site.members.size() == 2)
    remark("warning: two members remain, and the cluster stops if either of them fails");
  return issuer->finish(
      done, "To make the key of " + name + " useless, run: conclave setup revoke " + name);
}

}  // namespace conclave::setup
