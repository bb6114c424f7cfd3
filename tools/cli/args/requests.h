#pragma once

#include <cstddef>
#include <optional>
#include <string>

#include "conclave/api/auth.pb.h"
#include "conclave/api/rpc.pb.h"
#include "conclave/base/result.h"
#include "conclave/cli/args/parse.h"

namespace conclave::cli {

inline constexpr BooleanFlag kPrefixFlag{"prefix"};
inline constexpr BooleanFlag kFromKeyFlag{"from-key"};
inline constexpr BooleanFlag kCountOnlyFlag{"count-only"};
inline constexpr BooleanFlag kPrintValueOnlyFlag{"print-value-only"};
inline constexpr TextFlag kConsistencyFlag{"consistency", ValueKind::word};
inline constexpr BooleanFlag kPrevKvFlag{"prev-kv"};
inline constexpr BooleanFlag kIgnoreValueFlag{"ignore-value"};
inline constexpr ListFlag kPeerUrlsFlag{"peer-urls", ValueKind::addresses};
inline constexpr BooleanFlag kLearnerFlag{"learner"};

// Describes put, get and del, which are also the operations of a transaction script.
VerbTable kv_verbs();

// These functions build requests. Errors are invalid_argument, and name the flag or operand.
Result<etcdserverpb::RangeRequest> range_request(const Arguments& arguments);
// The value is the second operand or, without one, what `read_value` returns.
Result<etcdserverpb::PutRequest> put_request(
    const Arguments& arguments, const std::function<Result<std::string>()>& read_value);
Result<etcdserverpb::DeleteRangeRequest> delete_request(const Arguments& arguments);

// True for --consistency l, false for s. Errc::invalid_argument: any other value.
Result<bool> is_linearizable(const Arguments& arguments);

// Key and end of a range as the flags --prefix and --from-key ask for them.
struct KeyRange {
  std::string key{};
  std::string range_end{};
};
// `key_index` is the place of KEY among the operands; RANGE_END may follow it.
KeyRange key_range(const Arguments& arguments, std::size_t key_index = 0);

Result<etcdserverpb::AuthRoleGrantPermissionRequest> grant_permission_request(
    const Arguments& arguments);
Result<etcdserverpb::AuthRoleRevokePermissionRequest> revoke_permission_request(
    const Arguments& arguments);

// The member whose hexadecimal id is the first operand.
Result<std::uint64_t> member_operand(const Arguments& arguments);

Result<etcdserverpb::MemberListRequest> member_list_request(const Arguments& arguments);
// Also checks the first operand, the name of the new member. It is not part of the request, since
// the member reports its name when it starts, but it will be part of that member's
// --initial-cluster.
Result<etcdserverpb::MemberAddRequest> member_add_request(const Arguments& arguments);
Result<etcdserverpb::MemberUpdateRequest> member_update_request(const Arguments& arguments);

}  // namespace conclave::cli
