#include "conclave/client/request_encoding.h"

#include <cstddef>
#include <cstdint>
#include <string_view>
#include <utility>
#include <variant>

#include <google/protobuf/io/coded_stream.h>

#include "conclave/api/rpc.pb.h"

namespace conclave::client {
namespace {

using etcdserverpb::DeleteRangeRequest;
using etcdserverpb::PutRequest;
using etcdserverpb::RangeRequest;
using etcdserverpb::RequestOp;
using etcdserverpb::TxnRequest;
using WireCompare = etcdserverpb::Compare;

// The enums of store/types.h list their values in the wire's order.
static_assert(static_cast<int>(Compare::Relation::not_equal) == WireCompare::NOT_EQUAL);
static_assert(static_cast<int>(Compare::Target::lease) == WireCompare::LEASE);
static_assert(static_cast<int>(SortOrder::descending) == RangeRequest::DESCEND);
static_assert(static_cast<int>(SortTarget::value) == RangeRequest::VALUE);

// Writes fields in the order of their numbers, as protobuf does.
class RequestWriter {
 public:
  template <class Request>
  static std::string encode(const Request& request) {
    constexpr std::size_t kUsualBytes = 384;
    RequestWriter writer;
    writer.out_.reserve(kUsualBytes);
    writer.write(request);
    return std::move(writer.out_);
  }

 private:
  enum class WireType : std::uint8_t { varint = 0, delimited = 2 };

  void write(const Get& get) {
    bytes_if_set(RangeRequest::kKeyFieldNumber, get.key);
    bytes_if_set(RangeRequest::kRangeEndFieldNumber, get.range_end);
    number_if_set(RangeRequest::kLimitFieldNumber, get.limit);
    number_if_set(RangeRequest::kRevisionFieldNumber, get.revision);
    number_if_set(RangeRequest::kSortOrderFieldNumber, get.sort_order);
    number_if_set(RangeRequest::kSortTargetFieldNumber, get.sort_target);
    number_if_set(RangeRequest::kSerializableFieldNumber, get.serializable);
    number_if_set(RangeRequest::kKeysOnlyFieldNumber, get.keys_only);
    number_if_set(RangeRequest::kCountOnlyFieldNumber, get.count_only);
    number_if_set(RangeRequest::kMinModRevisionFieldNumber, get.min_mod_revision);
    number_if_set(RangeRequest::kMaxModRevisionFieldNumber, get.max_mod_revision);
    number_if_set(RangeRequest::kMinCreateRevisionFieldNumber, get.min_create_revision);
    number_if_set(RangeRequest::kMaxCreateRevisionFieldNumber, get.max_create_revision);
  }

  void write(const Put& put) {
    bytes_if_set(PutRequest::kKeyFieldNumber, put.key);
    bytes_if_set(PutRequest::kValueFieldNumber, put.value);
    number_if_set(PutRequest::kLeaseFieldNumber, put.lease);
    number_if_set(PutRequest::kPrevKvFieldNumber, put.prev_kv);
    number_if_set(PutRequest::kIgnoreValueFieldNumber, put.ignore_value);
    number_if_set(PutRequest::kIgnoreLeaseFieldNumber, put.ignore_lease);
  }

  void write(const Delete& erase) {
    bytes_if_set(DeleteRangeRequest::kKeyFieldNumber, erase.key);
    bytes_if_set(DeleteRangeRequest::kRangeEndFieldNumber, erase.range_end);
    number_if_set(DeleteRangeRequest::kPrevKvFieldNumber, erase.prev_kv);
  }

  void write(const Txn& txn) {
    for (const Compare& compare : txn.compares) message(TxnRequest::kCompareFieldNumber, compare);
    for (const Op& op : txn.success) message(TxnRequest::kSuccessFieldNumber, op);
    for (const Op& op : txn.failure) message(TxnRequest::kFailureFieldNumber, op);
  }

  void write(const Op& op) {
    if (const auto* get = std::get_if<Get>(&op)) message(RequestOp::kRequestRangeFieldNumber, *get);
    if (const auto* put = std::get_if<Put>(&op)) message(RequestOp::kRequestPutFieldNumber, *put);
    if (const auto* txn = std::get_if<Txn>(&op)) message(RequestOp::kRequestTxnFieldNumber, *txn);
    if (const auto* erase = std::get_if<Delete>(&op)) {
      message(RequestOp::kRequestDeleteRangeFieldNumber, *erase);
    }
  }

  // The compared value is a member of a oneof, so it is written even if it is zero or empty.
  void write(const Compare& compare) {
    number_if_set(WireCompare::kResultFieldNumber, compare.relation);
    number_if_set(WireCompare::kTargetFieldNumber, compare.target);
    bytes_if_set(WireCompare::kKeyFieldNumber, compare.key);
    switch (compare.target) {
      case Compare::Target::version:
        number(WireCompare::kVersionFieldNumber, compare.number);
        break;
      case Compare::Target::create_revision:
        number(WireCompare::kCreateRevisionFieldNumber, compare.number);
        break;
      case Compare::Target::mod_revision:
        number(WireCompare::kModRevisionFieldNumber, compare.number);
        break;
      case Compare::Target::value:
        bytes(WireCompare::kValueFieldNumber, compare.value);
        break;
      case Compare::Target::lease:
        number(WireCompare::kLeaseFieldNumber, compare.number);
        break;
    }
    bytes_if_set(WireCompare::kRangeEndFieldNumber, compare.range_end);
  }

  // The length comes before the content, but is known only after it.
  template <class Content>
  void message(int field, const Content& content) {
    tag(field, WireType::delimited);
    const std::size_t start = out_.size();
    write(content);
    insert_varint(start, out_.size() - start);
  }

  void bytes(int field, std::string_view value) {
    tag(field, WireType::delimited);
    insert_varint(out_.size(), value.size());
    out_ += value;
  }
  void bytes_if_set(int field, std::string_view value) {
    if (!value.empty()) bytes(field, value);
  }

  void number(int field, std::int64_t value) {
    tag(field, WireType::varint);
    insert_varint(out_.size(), static_cast<std::uint64_t>(value));
  }
  template <class Number>
  void number_if_set(int field, Number value) {
    if (value != Number{}) number(field, static_cast<std::int64_t>(value));
  }

  void tag(int field, WireType type) {
    insert_varint(out_.size(),
                  static_cast<std::uint64_t>(field) << 3 | static_cast<std::uint64_t>(type));
  }

  void insert_varint(std::size_t at, std::uint64_t value) {
    if (value < 0x80 && at == out_.size()) return out_.push_back(static_cast<char>(value));
    std::uint8_t digits[10];
    const std::uint8_t* end =
        google::protobuf::io::CodedOutputStream::WriteVarint64ToArray(value, digits);
    out_.insert(at, reinterpret_cast<const char*>(digits), static_cast<std::size_t>(end - digits));
  }

  std::string out_;
};

}  // namespace

std::string encode_request(const Get& get) {
  return RequestWriter::encode(get);
}

std::string encode_request(const Put& put) {
  return RequestWriter::encode(put);
}

std::string encode_request(const Delete& erase) {
  return RequestWriter::encode(erase);
}

std::string encode_request(const Txn& txn) {
  return RequestWriter::encode(txn);
}

}  // namespace conclave::client
