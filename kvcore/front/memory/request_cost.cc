#include "conclave/front/memory/request_cost.h"

#include <algorithm>

#include "conclave/front/grpc/wire_field.h"

namespace conclave::front {
namespace {

class CostCounter {
 public:
  explicit CostCounter(std::size_t fields_max) : fields_left_(fields_max) {}

  RequestCost::Fault count(std::string_view message, const google::protobuf::Descriptor& type,
                           int depth) {
    using Fault = RequestCost::Fault;
    if (depth > kNestingMax) return Fault::too_deep;
    while (!message.empty()) {
      const std::optional<WireField> field = first_field(message);
      if (!field || !field->is_within(message)) return Fault::malformed;
      const std::string_view body = field->body(message);
      message.remove_prefix(field->size());
      const auto* known =
          field->type == WireField::delimited ? type.FindFieldByNumber(field->number) : nullptr;
      // In a packed list each byte may be an element.
      const bool is_packed = known != nullptr && known->is_packable();
      const std::size_t fields = is_packed ? std::max<std::size_t>(body.size(), 1) : 1;
      if (fields > fields_left_) return Fault::too_many_fields;
      fields_left_ -= fields;
      const auto* inner = known != nullptr ? known->message_type() : nullptr;
      bytes_ += inner != nullptr ? kBytesOfMessage : fields * kBytesOfField;
      if (inner == nullptr) continue;
      if (const Fault fault = count(body, *inner, depth + 1); fault != Fault::none) return fault;
    }
    return Fault::none;
  }

  std::uint64_t bytes() const { return bytes_; }

 private:
  static constexpr std::uint64_t kBytesOfMessage = 128;
  static constexpr std::uint64_t kBytesOfField = 48;

  std::size_t fields_left_;
  std::uint64_t bytes_ = 0;
};

}  // namespace

RequestCost cost_of(std::string_view request, const google::protobuf::Descriptor& type,
                    std::size_t fields_max) {
  CostCounter counter(fields_max);
  const RequestCost::Fault fault = counter.count(request, type, 0);
  return {fault, request.size() + counter.bytes()};
}

}  // namespace conclave::front
