#pragma once

#include "conclave/api/rpc.pb.h"

namespace conclave::api {

// The possible effects of a transaction, over both branches and all nested transactions.

// Whether it has no put and no delete, so that it needs no log entry.
bool is_read_only(const etcdserverpb::TxnRequest& request);
// Whether it has a put, so that it may add data.
bool has_put(const etcdserverpb::TxnRequest& request);
// Whether it has only ranges, each of which asks for a serializable read.
bool is_serializable(const etcdserverpb::TxnRequest& request);

inline bool has_revision_filter(const etcdserverpb::RangeRequest& request) {
  return request.min_mod_revision() != 0 || request.max_mod_revision() != 0 ||
         request.min_create_revision() != 0 || request.max_create_revision() != 0;
}

}  // namespace conclave::api
