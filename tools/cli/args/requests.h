#pragma once

#include <cstddef>
#include <optional>
#include <span>
#include <string>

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

// kv_verbs() describes put, get and del, which are also the operations of a transaction script. The
// functions below build their requests. Errors are invalid_argument, and name the flag or operand.
std::span<const Verb> kv_verbs();

Result<etcdserverpb::RangeRequest> range_request(const Arguments& arguments);
// The value is the second operand or, without one, what `read_value` returns.
Result<etcdserverpb::PutRequest> put_request(
    const Arguments& arguments, const std::function<Result<std::string>()>& read_value);
Result<etcdserverpb::DeleteRangeRequest> delete_request(const Arguments& arguments);

// True for --consistency l, false for s. Errc::invalid_argument: any other value.
Result<bool> is_linearizable(const Arguments& arguments);

// The key range that the operands, --prefix and --from-key select.
struct KeyRange {
  std::string key{};
  std::string range_end{};
};
// `key_index` is the place of KEY among the operands; RANGE_END may follow it.
KeyRange key_range(const Arguments& arguments, std::size_t key_index = 0);

}  // namespace conclave::cli
