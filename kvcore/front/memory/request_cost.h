#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>

#include <google/protobuf/descriptor.h>

namespace conclave::front {

// The default limit of 128 operations allows 128 nested transactions, each of which takes two
// levels.
inline constexpr int kNestingMax = 300;

// The most fields of a request, over all its levels. Every transaction within --max-txn-ops has
// fewer: it has eight times as many operations at most, of up to 16 fields each.
constexpr std::size_t fields_max_for(std::size_t max_txn_operations) {
  return 65536 + 128 * max_txn_operations;
}

// What decoding a request would cost. Two bytes on the wire can become an object of a hundred.
struct RequestCost {
  enum class Fault { none, malformed, too_deep, too_many_fields };

  Fault fault = Fault::none;
  std::uint64_t bytes = 0;  // of memory, about
};

// Allocates nothing, and looks at no more than `fields_max` fields.
RequestCost cost_of(std::string_view request, const google::protobuf::Descriptor& type,
                    std::size_t fields_max);

}  // namespace conclave::front
