#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include <google/protobuf/message.h>

#include "conclave/api/rpc.pb.h"

namespace conclave::front {

// The records of a large range take several times more memory as protobuf objects than in encoded
// form. So they are *packed*: each is encoded as soon as it is read, and is kept in the response as
// an unknown field. Only framed_chunks() can encode a response that has packed records.
//
// Packing applies to the records in Range and Txn responses, and to a delete's previous values.

// A response below this size is not packed, unless add_packed_records() is called on it.
inline constexpr std::size_t kPackedBytesMin = 128 << 10;

// Packs the records that `response` has so far. At the first call, the response must have at least
// kPackedBytesMin bytes.
void pack_ranges(google::protobuf::Message& response);

// Appends encoded records to `range`. Each record in `fields` must begin with its protobuf tag and
// length. `range` must have no unpacked records.
void add_packed_records(google::protobuf::Message& range, std::string fields);

// Empties the response, and frees the memory that Clear() would keep for the next records.
void free_ranges(google::protobuf::Message& response);

// Like decode(), but for a response from another server. If the response is large and on an arena,
// as in UnaryCall, its records stay packed.
bool decode_response(std::string_view bytes, google::protobuf::Message& response);

// Decodes only the header of an encoded response. Returns an empty header if there is none.
etcdserverpb::ResponseHeader header_in(std::string_view response);

// Encodes `response` as a gRPC frame, in chunks that can be freed as soon as they are sent. The
// records are moved out of `response`.
std::vector<std::string> framed_chunks(google::protobuf::Message& response);

}  // namespace conclave::front
