#include "conclave/client/convert.h"

#include <utility>

namespace conclave::client {

namespace {

KeyValue kv_from_wire(mvccpb::KeyValue& kv) {
  return {.key = std::move(*kv.mutable_key()),
          .value = std::move(*kv.mutable_value()),
          .create_revision = kv.create_revision(),
          .mod_revision = kv.mod_revision(),
          .version = kv.version(),
          .lease = kv.lease()};
}

OpResult op_from_wire(etcdserverpb::ResponseOp& reply) {
  if (reply.has_response_put()) return from_wire(*reply.mutable_response_put());
  if (reply.has_response_delete_range()) return from_wire(*reply.mutable_response_delete_range());
  if (reply.has_response_txn()) return from_wire(*reply.mutable_response_txn());
  return from_wire(*reply.mutable_response_range());
}

}  // namespace

etcdserverpb::WatchCreateRequest to_wire(const Watch& watch) {
  etcdserverpb::WatchCreateRequest out;
  out.set_key(watch.key);
  out.set_range_end(watch.range_end);
  out.set_prev_kv(watch.prev_kv);
  out.set_progress_notify(watch.progress_notify);
  // Without fragments a revision of many megabytes would exceed the limit of a message.
  out.set_fragment(true);
  if (watch.no_put) out.add_filters(etcdserverpb::WatchCreateRequest::NOPUT);
  if (watch.no_delete) out.add_filters(etcdserverpb::WatchCreateRequest::NODELETE);
  return out;
}

GetResult from_wire(etcdserverpb::RangeResponse& reply) {
  GetResult out{.revision = reply.header().revision(),
                .kvs = {},
                .more = reply.more(),
                .count = reply.count()};
  out.kvs.reserve(static_cast<std::size_t>(reply.kvs_size()));
  for (mvccpb::KeyValue& kv : *reply.mutable_kvs()) out.kvs.push_back(kv_from_wire(kv));
  return out;
}

PutResult from_wire(etcdserverpb::PutResponse& reply) {
  PutResult out{.revision = reply.header().revision(), .prev_kv = {}};
  if (reply.has_prev_kv()) out.prev_kv = kv_from_wire(*reply.mutable_prev_kv());
  return out;
}

DeleteResult from_wire(etcdserverpb::DeleteRangeResponse& reply) {
  DeleteResult out{
      .revision = reply.header().revision(), .deleted = reply.deleted(), .prev_kvs = {}};
  for (mvccpb::KeyValue& kv : *reply.mutable_prev_kvs()) out.prev_kvs.push_back(kv_from_wire(kv));
  return out;
}

TxnResult from_wire(etcdserverpb::TxnResponse& reply) {
  TxnResult out{
      .revision = reply.header().revision(), .succeeded = reply.succeeded(), .results = {}};
  out.results.reserve(static_cast<std::size_t>(reply.responses_size()));
  for (etcdserverpb::ResponseOp& op : *reply.mutable_responses()) {
    out.results.push_back(op_from_wire(op));
  }
  return out;
}

Event from_wire(mvccpb::Event& event) {
  Event out{.type = event.type() == mvccpb::Event::DELETE ? Event::Type::erase : Event::Type::put,
            .kv = kv_from_wire(*event.mutable_kv()),
            .prev_kv = {}};
  if (event.has_prev_kv()) out.prev_kv = kv_from_wire(*event.mutable_prev_kv());
  return out;
}

ResponseHeader from_wire(const etcdserverpb::ResponseHeader& header) {
  return {.cluster_id = header.cluster_id(),
          .member_id = header.member_id(),
          .revision = header.revision(),
          .raft_term = header.raft_term()};
}

}  // namespace conclave::client
