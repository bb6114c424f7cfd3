#pragma once

#include <string>

#include "conclave/api/rpc.pb.h"
#include "conclave/base/result.h"
#include "conclave/store/store.h"
#include "conclave/store/types.h"

// Conversions between the values of store/types.h and the wire's messages.
namespace conclave::client {

// The bytes of the KV service's requests.
std::string encode_request(const Get& get);
std::string encode_request(const Put& put);
std::string encode_request(const Delete& erase);
std::string encode_request(const Txn& txn);

// The request that creates a watch. The caller sets its id and its start revision.
etcdserverpb::WatchCreateRequest to_wire(const Watch& watch);

// These move the bytes out of the message.
GetResult from_wire(etcdserverpb::RangeResponse& reply);
PutResult from_wire(etcdserverpb::PutResponse& reply);
DeleteResult from_wire(etcdserverpb::DeleteRangeResponse& reply);
TxnResult from_wire(etcdserverpb::TxnResponse& reply);
Event from_wire(mvccpb::Event& event);
ResponseHeader from_wire(const etcdserverpb::ResponseHeader& header);

}  // namespace conclave::client
