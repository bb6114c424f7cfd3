#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include <google/protobuf/message.h>

#include "conclave/api/rpc.pb.h"

namespace conclave::front {

// As objects, the records of a long range take several times the memory of their encoding, and
// encoding them at the end would need both at once. So they are *packed*: encoded as they come, and
// kept in the response as unknown fields. Only framed_pieces() can encode such a response.
//
// The previous values of a delete count as a range. Other responses than those of Range,
// DeleteRange and Txn have no ranges.

// No shorter response has packed records, except by add_packed_records().
inline constexpr std::size_t kPackedBytesMin = 128 << 10;

// Packs the records that the ranges of the response have so far. For its first time, the response
// must be at least kPackedBytesMin long.
void pack_ranges(google::protobuf::Message& response);

// Appends records that are encoded already, each with the head of its field. The range must have no
// records as objects.
void add_packed_records(google::protobuf::Message& range, std::string fields);

// Empties the response, and frees the memory that Clear() would keep for the next records.
void free_ranges(google::protobuf::Message& response);

// Like decode(), for the response of another server. If the response is long and on an arena, as
// those of UnaryCall are, its records stay packed.
bool decode_response(std::string_view bytes, google::protobuf::Message& response);

// The header of an encoded response, without decoding the rest; empty if there is none.
etcdserverpb::ResponseHeader header_in(std::string_view response);

// The response in its gRPC frame. Each piece can be freed when it is sent. Takes the records out of
// the response.
std::vector<std::string> framed_pieces(google::protobuf::Message& response);

}  // namespace conclave::front
