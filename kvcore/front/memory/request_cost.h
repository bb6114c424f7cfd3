#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>

#include <google/protobuf/descriptor.h>

namespace conclave::front {

// The deepest allowed nesting of messages in a request. The default --max-txn-ops allows 128 nested
// transactions, and each takes two levels.
inline constexpr int kNestingMax = 300;

// Returns the limit for the number of fields in a request, including nested fields. It admits any
// valid transaction, which has at most 8 times --max-txn-ops operations of up to 16 fields each.
constexpr std::size_t fields_max_for(std::size_t max_txn_operations) {
  return 65536 + 128 * max_txn_operations;
}

// The cost of decoding a request. Two bytes on the wire can become an object of a hundred bytes.
struct RequestCost {
  enum class Fault { none, malformed, too_deep, too_many_fields };

  Fault fault = Fault::none;
  std::uint64_t bytes = 0;  // the approximate memory that the decoded request would take
};

// Estimates the cost of decoding `request`. Allocates nothing, and stops after `fields_max` fields.
RequestCost cost_of(std::string_view request, const google::protobuf::Descriptor& type,
                    std::size_t fields_max);

}  // namespace conclave::front
