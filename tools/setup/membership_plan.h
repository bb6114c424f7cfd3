#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "conclave/setup/bundle.h"

// Compares the members that the CA's directory remembers with those that the cluster lists, and
// decides what a change of members still has to do. Pure.
namespace conclave::setup {

struct ListedMember {
  std::uint64_t id = 0;
  std::string name{};  // empty: it has never started
  std::vector<std::string> peer_urls{};
  std::vector<std::string> client_urls{};
};

// Null if the cluster does not have this member.
const ListedMember* find_listed(const std::vector<ListedMember>& listed, const Member& member);

// The site with other members. Those that it loses become former members.
Site with_members(Site site, std::vector<Member> members);

struct MembershipPlan {
  Site site{};  // afterwards
  std::optional<Member> leaving{};
  bool adds = false;
  std::vector<std::string> remarks{};
};

// Changes nothing in the cluster, and gives the site the cluster's members.
MembershipPlan plan_adoption(const Site& site, const std::vector<ListedMember>& listed);

struct MemberRequest {
  Member successor{};
  std::string former_name{};  // empty: the successor is an additional member
  bool is_only_if_needed = false;
};

// The errors of these three are refusals, or invalid_argument if names or ports collide.

// The checks that need no answer from the cluster.
Result<void> check_request(const Site& site, const MemberRequest& request);
Result<MembershipPlan> plan_member(const Site& site, std::vector<ListedMember> listed,
                                   const MemberRequest& request, bool is_former_running);
Result<MembershipPlan> plan_removal(const Site& site, const std::vector<ListedMember>& listed,
                                    const std::string& name);

}  // namespace conclave::setup
