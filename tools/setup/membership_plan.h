#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "conclave/setup/bundle.h"

// These pure functions compare the members in the CA's directory with the cluster's member list,
// and decide which steps of a membership change remain to be done.
namespace conclave::setup {

struct ListedMember {
  std::uint64_t id = 0;
  std::string name{};  // the member's name, or empty if the member has never started
  std::vector<std::string> peer_urls{};
  std::vector<std::string> client_urls{};
};

// Finds `member` by its peer URL, or else by its name. Returns null if it is not listed.
const ListedMember* find_listed(const std::vector<ListedMember>& listed, const Member& member);

// Returns `site` with its members replaced. The members that are dropped become former members.
Site with_members(Site site, std::vector<Member> members);

struct MembershipPlan {
  Site site{};
  std::optional<Member> leaving{};
  bool adds = false;
  std::vector<std::string> remarks{};
};

// Returns a plan that changes only the site, so that the site matches the cluster's member list.
MembershipPlan plan_adoption(const Site& site, const std::vector<ListedMember>& listed);

struct MemberRequest {
  Member successor{};
  std::string former_name{};  // the member to replace, or empty to only add the successor
  bool is_only_if_needed = false;
};

// The next three functions return an error if the change is not allowed. If names or ports clash,
// the error is invalid_argument.

// Checks the request against the site alone, without asking the cluster.
Result<void> check_request(const Site& site, const MemberRequest& request);
Result<MembershipPlan> plan_member(const Site& site, std::vector<ListedMember> listed,
                                   const MemberRequest& request, bool is_former_running);
Result<MembershipPlan> plan_removal(const Site& site, const std::vector<ListedMember>& listed,
                                    const std::string& name);

}  // namespace conclave::setup
