#include "conclave/setup/membership_plan.h"

#include <algorithm>
#include <utility>

#include "conclave/base/text/address_spelling.h"
#include "conclave/base/text/display.h"
#include "conclave/setup/changes.h"

namespace conclave::setup {
namespace {

bool has_peer_url_of(const ListedMember& listed, const Member& member) {
  return std::ranges::any_of(listed.peer_urls, [&](const std::string& url) {
    return normalized_address(url) == normalized_address(member.peer_url().text());
  });
}

bool was_member(const Site& site, const std::string& name) {
  return std::ranges::count(site.former_members, name, &Member::name) > 0;
}

// Converts an entry of the cluster's member list. Returns nullopt if its URLs do not fit a Member.
std::optional<Member> member_for(const ListedMember& listed, const Site& site) {
  for (Member known : site.members) {
    if (!has_peer_url_of(listed, known)) continue;
    if (check_name(listed.name)) known.name = listed.name;
    return known;
  }
  for (const std::string& text : listed.client_urls) {
    const Result<Url> url = parse_url(text);
    if (!url) continue;
    const Result<Member> member = Member::parse(listed.name + "=" + url->address());
    if (member && has_peer_url_of(listed, *member)) return *member;
  }
  // The operator has given this member a peer URL of another form.
  const Member* const namesake = site.find(listed.name);
  return namesake != nullptr ? std::optional(*namesake) : std::nullopt;
}

std::vector<Member> members_without(const Site& site, const std::string& name) {
  std::vector<Member> rest = site.members;
  std::erase_if(rest, [&](const Member& one) { return one.name == name; });
  return rest;
}

Result<Site> with_additional_member(const Site& site, const Member& member) {
  std::vector<std::string> texts{member.text()};
  for (const Member& one : site.members) texts.push_back(one.text());
  Result<Site> checked = Site::of(texts);
  if (!checked) return checked;
  return with_members(site, checked->members);
}

// A member and its successor may have the same name and address. The cluster's list then looks the
// same before and after the replacement, so use the record in the CA's directory.
bool is_replaced_already(const Site& site, const MemberRequest& request, bool is_running) {
  if (site.replaced_names.contains(request.former_name))
    return is_running || request.is_only_if_needed;
  // Release 0.5 has recorded only that some member was replaced.
  return site.has_changed && is_running && request.is_only_if_needed;
}

}  // namespace

const ListedMember* find_listed(const std::vector<ListedMember>& listed, const Member& member) {
  auto found =
      std::ranges::find_if(listed, [&](const auto& one) { return has_peer_url_of(one, member); });
  if (found == listed.end()) found = std::ranges::find(listed, member.name, &ListedMember::name);
  return found == listed.end() ? nullptr : &*found;
}

Site with_members(Site site, std::vector<Member> members) {
  std::ranges::sort(members, {}, &Member::name);
  if (members == site.members) return site;
  for (const Member& member : site.members) {
    if (std::ranges::count(members, member) > 0) continue;
    site.replaced_names.erase(member.name);
    if (std::ranges::count(site.former_members, member) == 0) site.former_members.push_back(member);
  }
  site.members = std::move(members);
  site.has_changed = true;
  return site;
}

MembershipPlan plan_adoption(const Site& site, const std::vector<ListedMember>& listed) {
  MembershipPlan plan{.site = site};
  std::vector<std::string> texts;
  for (const ListedMember& one : listed) {
    if (const std::optional<Member> member = member_for(one, site)) {
      texts.push_back(member->text());
    } else {
      plan.remarks.push_back("warning: the bundles leave out the cluster's member at " +
                             printable(joined(one.peer_urls, ",")) +
                             ", which has never started, or has other ports than setup gives");
    }
  }
  const Result<Site> adopted = Site::of(texts);
  if (adopted) {
    plan.site = with_members(site, adopted->members);
  } else {
    plan.remarks.push_back("warning: the cluster's list of members cannot be used: " +
                           adopted.error().message);
  }
  plan.site.awaits_restore = false;
  return plan;
}

Result<void> check_request(const Site& site, const MemberRequest& request) {
  // Refuse to grow a cluster that has always had one member. On etcd, the cluster has no quorum
  // until the second member runs. The risk is justified only when lost members are replaced.
  if (site.members.size() > 1 || was_member(site, request.former_name) ||
      (request.former_name.empty() && !site.former_members.empty()))
    return {};
  return refusal(
      "a cluster of one member cannot be changed; restore its backup in a new cluster instead");
}

Result<MembershipPlan> plan_member(const Site& site, std::vector<ListedMember> listed,
                                   const MemberRequest& request, bool is_former_running) {
  const Member& successor = request.successor;
  const std::string& former_name = request.former_name;
  // An earlier run may have added the successor, which has no name until it starts.
  bool is_pending = false;
  for (ListedMember& one : listed) {
    if (!one.name.empty() || !has_peer_url_of(one, successor)) continue;
    // Keep a known member that has not started yet, unless it is being replaced.
    const std::optional<Member> known = member_for(one, site);
    if (known && known->name != successor.name && known->name != former_name) continue;
    one.name = successor.name;
    one.client_urls = {successor.client_url().text()};
    is_pending = true;
  }
  MembershipPlan plan = plan_adoption(site, listed);
  const bool is_there = std::ranges::count(plan.site.members, successor) > 0;
  const Member* const former = plan.site.find(former_name);
  if (former_name.empty()) {
    const std::string hint =
        successor.name + " is a member already; to replace it, add --replaces " + successor.name;
    const bool is_repeated = is_there && (plan.site.has_changed || request.is_only_if_needed);
    if (plan.site.find(successor.name) != nullptr && !is_repeated) return refusal(hint);
    if (is_repeated) plan.remarks.push_back(hint);
  } else if (former == nullptr) {
    if (!was_member(plan.site, former_name) && !(is_there && site.has_changed))
      return refusal("the cluster has no member " + printable(former_name));
    if (!is_there && plan.site.replaced_names.contains(former_name))
      return refusal(former_name + " has been replaced already; to add a member, omit --replaces");
  } else if (!is_there || *former == successor) {
    if (!is_there || !(is_pending || is_replaced_already(site, request, is_former_running))) {
      plan.leaving = *former;
      plan.site = with_members(plan.site, members_without(plan.site, former_name));
    } else if (!is_pending) {
      plan.remarks.push_back(former_name +
                             " has been replaced already; to replace it again, stop it, and run "
                             "this without --if-needed");
    }
  } else if (!site.replaced_names.contains(former_name)) {
    return refusal(successor.name + " is a member already; to take " + former_name +
                   " out, run conclave setup remove " + former_name);
  }
  plan.adds = !is_there || plan.leaving.has_value();
  const Result<Site> after = plan.adds ? with_additional_member(plan.site, successor) : plan.site;
  if (!after) return after.error();
  plan.site = *after;
  plan.site.has_changed |= is_pending;
  if (!former_name.empty() && (plan.adds || is_pending || site.members != plan.site.members))
    plan.site.replaced_names.insert(former_name);
  return plan;
}

Result<MembershipPlan> plan_removal(const Site& site, const std::vector<ListedMember>& listed,
                                    const std::string& name) {
  MembershipPlan plan = plan_adoption(site, listed);
  const Member* const member = plan.site.find(name);
  if (member == nullptr) {
    if (!was_member(plan.site, name))
      return refusal("the cluster has no member " + printable(name));
    return plan;
  }
  if (plan.site.members.size() == 1) return refusal(name + " is the cluster's last member");
  plan.leaving = *member;
  plan.site = with_members(plan.site, members_without(plan.site, name));
  return plan;
}

}  // namespace conclave::setup
