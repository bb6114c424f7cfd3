#pragma once

#include <cstddef>
#include <string_view>

namespace conclave::api {

// A method of our own, which etcd lacks: transactions one after another on one stream. That spares
// a busy client what gRPC spends on each new call.
//
//   rpc TxnStream(stream etcdserverpb.TxnRequest) returns (stream etcdserverpb.TxnResponse);
//
// The server begins with an empty message. It then treats each request as a call of KV/Txn with the
// stream's metadata, and reads the next when the response has left. A refusal ends the stream with
// the status that the call would have had.
inline constexpr std::string_view kTxnStreamPath = "/conclave.KV/TxnStream";
inline constexpr std::string_view kTxnPath = "/etcdserverpb.KV/Txn";

// A longer request is sent as a unary call instead.
inline constexpr std::size_t kStreamedTxnBytesMax = 16 << 10;

}  // namespace conclave::api
