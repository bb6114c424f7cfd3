#pragma once

#include <cstdint>

#include "conclave/api/rpc.pb.h"
#include "conclave/base/result.h"
#include "conclave/cli/args/parse.h"

namespace conclave::cli {

inline constexpr ListFlag kPeerUrlsFlag{"peer-urls", ValueKind::addresses};
inline constexpr BooleanFlag kLearnerFlag{"learner"};

// These functions build the requests of the member commands from their command lines. Errors are
// invalid_argument, and say what was expected.

// The member whose hexadecimal id is the first operand.
Result<std::uint64_t> member_operand(const Arguments& arguments);

Result<etcdserverpb::MemberListRequest> member_list_request(const Arguments& arguments);
// Also checks the first operand, the name of the new member. It is not part of the request, since
// the member reports its name when it starts, but it will be part of that member's
// --initial-cluster.
Result<etcdserverpb::MemberAddRequest> member_add_request(const Arguments& arguments);
Result<etcdserverpb::MemberUpdateRequest> member_update_request(const Arguments& arguments);

}  // namespace conclave::cli
