#include "conclave/front/grpc/packed_ranges.h"

#include <algorithm>
#include <array>
#include <cstdint>
#include <tuple>
#include <typeinfo>
#include <utility>

#include <google/protobuf/io/coded_stream.h>
#include <google/protobuf/unknown_field_set.h>

#include "conclave/front/grpc/grpc_call.h"
#include "conclave/front/grpc/grpc_frame.h"
#include "conclave/front/grpc/unknown_fields.h"
#include "conclave/front/grpc/wire_field.h"
#include "conclave/front/memory/request_cost.h"

namespace conclave::front {
namespace {

using etcdserverpb::DeleteRangeResponse;
using etcdserverpb::RangeResponse;
using etcdserverpb::ResponseOp;
using etcdserverpb::TxnResponse;
using google::protobuf::Message;

constexpr int kPackedField = google::protobuf::FieldDescriptor::kMaxNumber;
constexpr std::size_t kFrameChunkBytes = 256 << 10;

// Null if the message has another type.
template <class Generated>
Generated* message_as(Message* message) {
  return typeid(*message) == typeid(Generated) ? static_cast<Generated*>(message) : nullptr;
}

google::protobuf::UnknownFieldSet& packed_of(Message& range) {
  return *range.GetReflection()->MutableUnknownFields(&range);
}

void append_field_head(int number, std::size_t size, std::string& out) {
  std::array<std::uint8_t, 16> head{static_cast<std::uint8_t>(number << 3 | WireField::delimited)};
  const std::uint8_t* end =
      google::protobuf::io::CodedOutputStream::WriteVarint64ToArray(size, &head[1]);
  out.append(reinterpret_cast<const char*>(head.data()),
             static_cast<std::size_t>(end - head.data()));
}

// The list of records in a response, and the number of its field.
struct Records {
  google::protobuf::RepeatedPtrField<mvccpb::KeyValue>* list = nullptr;  // null: there is none
  int number = 0;
};

Records records_of(Message& message) {
  if (auto* range = message_as<RangeResponse>(&message)) {
    return {range->mutable_kvs(), RangeResponse::kKvsFieldNumber};
  }
  if (auto* erased = message_as<DeleteRangeResponse>(&message)) {
    return {erased->mutable_prev_kvs(), DeleteRangeResponse::kPrevKvsFieldNumber};
  }
  return {};
}

// Returns the member of `op` that `kind` selects, or null if that kind cannot contain records.
Message* part_of(ResponseOp& op, int kind) {
  if (kind == ResponseOp::kResponseRange) return op.mutable_response_range();
  if (kind == ResponseOp::kResponseDeleteRange) return op.mutable_response_delete_range();
  return kind == ResponseOp::kResponseTxn ? op.mutable_response_txn() : nullptr;
}

void visit_ranges(Message& response, void (*visit)(Message&, const Records&)) {
  if (const Records records = records_of(response); records.list != nullptr) {
    return visit(response, records);
  }
  auto* txn = message_as<TxnResponse>(&response);
  if (txn == nullptr) return;
  for (ResponseOp& each : *txn->mutable_responses()) {
    if (Message* part = part_of(each, each.response_case())) visit_ranges(*part, visit);
  }
}

// Clears the records but keeps their objects and short strings, which the next records reuse.
void clear_records(Message&, const Records& records) {
  constexpr std::size_t kKeptBytes = 1024;
  for (mvccpb::KeyValue& record : *records.list) {
    if (record.key().capacity() > kKeptBytes) std::string().swap(*record.mutable_key());
    if (record.value().capacity() > kKeptBytes) std::string().swap(*record.mutable_value());
  }
  records.list->Clear();
}

void pack_records(Message& range, const Records& records) {
  if (records.list->empty()) return;
  std::size_t size = 0;
  for (const mvccpb::KeyValue& record : *records.list) {
    const std::size_t bytes = record.ByteSizeLong();
    size += 1 + google::protobuf::io::CodedOutputStream::VarintSize64(bytes) + bytes;
  }
  std::string chunk;
  chunk.reserve(size);
  for (const mvccpb::KeyValue& record : *records.list) {
    const auto bytes = static_cast<std::size_t>(record.GetCachedSize());
    append_field_head(records.number, bytes, chunk);
    chunk.resize(chunk.size() + bytes);
    std::ignore = record.SerializeWithCachedSizesToArray(
        reinterpret_cast<std::uint8_t*>(chunk.data()) + (chunk.size() - bytes));
  }
  add_packed_records(range, std::move(chunk));
  clear_records(range, records);
}

// Encodes a response chunk by chunk. Each function returns the bytes that it has added.
class ChunkWriter {
 public:
  std::vector<std::string> frame(Message& response) && {
    chunks_.emplace_back();
    const std::size_t size = add_message(response);
    chunks_.front() = frame_head(size);
    return std::move(chunks_);
  }

 private:
  std::size_t add(std::string chunk) { return chunks_.emplace_back(std::move(chunk)).size(); }

  std::size_t add_message(Message& message) {
    if (const Records records = records_of(message); records.list != nullptr) {
      return add_range(message, records);
    }
    if (auto* txn = message_as<TxnResponse>(&message)) return add_txn(*txn);
    if (auto* op = message_as<ResponseOp>(&message)) {
      const int kind = op->response_case();
      if (Message* part = part_of(*op, kind)) return add_field(kind, *part);
    }
    return add(message.SerializeAsString());
  }

  std::size_t add_field(int number, Message& message) {
    const std::size_t head = chunks_.size();
    chunks_.emplace_back();
    const std::size_t size = add_message(message);
    append_field_head(number, size, chunks_[head]);
    return chunks_[head].size() + size;
  }

  // Protobuf allows fields in any order, so the records are written last.
  std::size_t add_range(Message& range, const Records& records) {
    pack_records(range, records);
    const std::size_t rest = chunks_.size();
    chunks_.emplace_back();
    std::size_t size = 0;
    google::protobuf::UnknownFieldSet& packed = packed_of(range);
    for (int i = 0; i < packed.field_count(); ++i) {
      google::protobuf::UnknownField& field = *packed.mutable_field(i);
      if (field.number() == kPackedField && field.type() == field.TYPE_LENGTH_DELIMITED) {
        size += add(take_unknown_field(field));
      }
    }
    packed.DeleteByNumber(kPackedField);
    chunks_[rest] = range.SerializeAsString();
    return chunks_[rest].size() + size;
  }

  std::size_t add_txn(TxnResponse& txn) {
    const std::size_t rest = chunks_.size();
    chunks_.emplace_back();
    std::size_t size = 0;
    for (ResponseOp& each : *txn.mutable_responses()) {
      size += add_field(TxnResponse::kResponsesFieldNumber, each);
    }
    txn.clear_responses();
    chunks_[rest] = txn.SerializeAsString();
    return chunks_[rest].size() + size;
  }

  std::vector<std::string> chunks_;
};

// Returns the submessage in field `number`, if that submessage may contain ranges.
Message* part_with_ranges(Message& message, int number) {
  if (auto* txn = message_as<TxnResponse>(&message)) {
    return number == TxnResponse::kResponsesFieldNumber ? txn->add_responses() : nullptr;
  }
  auto* op = message_as<ResponseOp>(&message);
  return op != nullptr ? part_of(*op, number) : nullptr;
}

bool merge_packed(std::string_view bytes, Message& message, int depth) {
  const Records records = records_of(message);
  std::string chunk;
  while (!bytes.empty()) {
    const std::optional<WireField> field = first_field(bytes);
    if (!field || !field->is_within(bytes) || depth > kNestingMax) return false;
    const std::string_view whole = bytes.substr(0, field->size());
    bytes.remove_prefix(whole.size());
    if (records.list != nullptr && field->number == records.number) {
      if (chunk.empty() || chunk.size() + whole.size() > kFrameChunkBytes) {
        if (!chunk.empty()) add_packed_records(message, std::exchange(chunk, {}));
        chunk.reserve(std::min(kFrameChunkBytes, whole.size() + bytes.size()));
      }
      chunk.append(whole);
    } else if (Message* part = part_with_ranges(message, field->number)) {
      if (!merge_packed(field->body(whole), *part, depth + 1)) return false;
    } else if (!message.MergeFromString(std::string(whole))) {
      return false;
    }
  }
  if (!chunk.empty()) add_packed_records(message, std::move(chunk));
  return true;
}

}  // namespace

void pack_ranges(Message& response) {
  visit_ranges(response, pack_records);
}

void add_packed_records(Message& range, std::string fields) {
  add_unknown_field(packed_of(range), kPackedField, std::move(fields));
}

void free_ranges(Message& response) {
  visit_ranges(response, clear_records);
  response.Clear();
}

bool decode_response(std::string_view bytes, Message& response) {
  const bool packs = bytes.size() >= 2 * kPackedBytesMin && response.GetArena() != nullptr &&
                     (records_of(response).list != nullptr ||
                      response.GetDescriptor() == TxnResponse::descriptor());
  if (!packs) return decode(bytes, response);
  response.Clear();
  return merge_packed(bytes, response, 0);
}

etcdserverpb::ResponseHeader header_in(std::string_view response) {
  etcdserverpb::ResponseHeader header;
  while (const std::optional<WireField> field = first_field(response)) {
    if (!field->is_within(response)) break;
    if (field->number == RangeResponse::kHeaderFieldNumber) {
      if (!decode(field->body(response), header)) header.Clear();
      break;
    }
    response.remove_prefix(field->size());
  }
  return header;
}

std::vector<std::string> framed_chunks(Message& response) {
  return ChunkWriter().frame(response);
}

}  // namespace conclave::front
