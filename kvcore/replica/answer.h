#pragma once

#include <cstdint>

#include <google/protobuf/message.h>

#include "conclave/api/errors.h"
#include "conclave/api/rpc.pb.h"

namespace conclave::replica {

// The caller of Replica::submit() chooses the id, and the Answer carries it back.
using RequestId = std::uint64_t;

// Marks the calls that a member makes to itself (own_calls.h). Other ids never reach this bit.
inline constexpr RequestId kOwnCall = RequestId{1} << 62;
constexpr bool is_own_call(RequestId id) {
  return id >> 62 == 1;
}

// Tells the caller that a call has ended: its response is filled in, or `reply` says why not.
struct Answer {
  RequestId id;
  api::Reply<void> reply;
  std::uint64_t bytes = 0;  // of the response, about, if a long read has made it
};

// Every response has its header in field 1.
inline etcdserverpb::ResponseHeader& header_of(google::protobuf::Message& response) {
  const auto* field = response.GetDescriptor()->FindFieldByNumber(1);
  return *static_cast<etcdserverpb::ResponseHeader*>(
      response.GetReflection()->MutableMessage(&response, field));
}

}  // namespace conclave::replica
