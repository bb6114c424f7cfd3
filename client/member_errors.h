#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "conclave/api/rpc.pb.h"
#include "conclave/api/stall.h"

namespace conclave::client {

// One of the errors in a member's status, which the API has only as texts.
struct MemberError {
  enum class Kind : std::uint8_t { no_space, corrupt, stalled, other };
  Kind kind = Kind::other;
  std::string text{};

  friend bool operator==(const MemberError&, const MemberError&) = default;
};

// The errors that concern this member itself. etcd gives the alarms of all members in each status,
// as "memberID:4711 alarm:NOSPACE ".
inline std::vector<MemberError> own_errors(const etcdserverpb::StatusResponse& status) {
  using enum MemberError::Kind;
  std::vector<MemberError> errors;
  for (const std::string& text : status.errors()) {
    const auto has = [&text](const std::string& part) {
      return text.find(part) != std::string::npos;
    };
    if (text.ends_with("no leader")) continue;
    if (has("memberID") && !has(std::to_string(status.header().member_id()))) continue;
    MemberError& error = errors.emplace_back(MemberError{other, text});
    if (text.starts_with(api::kStallPrefix)) error.kind = stalled;
    if (has("CORRUPT")) error.kind = corrupt;
    if (has("NOSPACE")) error.kind = no_space;
  }
  return errors;
}

}  // namespace conclave::client
