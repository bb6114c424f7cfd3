#pragma once

#include <cstddef>
#include <string_view>

namespace conclave::api {

// A method of our own, which etcd lacks: many independent transactions in one call. It serves a
// client whose threads all send at once, where gRPC's work for each message is most of the cost.
//
// The request is one message with `length TxnRequest` for each transaction. The server treats each
// as a call of KV/Txn with the batch's metadata, all at the same time. Its messages have
// `index code length bytes` for each: the TxnResponse if gRPC's status code is 0, and otherwise the
// status's text. A length takes 4 bytes, little-endian, and the other numbers take one.
//
// The server refuses the call itself only before it has begun any transaction.
inline constexpr std::string_view kTxnBatchPath = "/conclave.KV/TxnBatch";

inline constexpr std::size_t kBatchedTxnsMax = 64;
inline constexpr std::size_t kTxnBatchBytesMax = 16 << 10;

}  // namespace conclave::api
