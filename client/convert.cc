#include "conclave/client/convert.h"

#include <cstddef>
#include <utility>
#include <variant>

#include <google/protobuf/arena.h>

namespace conclave::client {

namespace {

using etcdserverpb::RangeRequest;
using WireCompare = etcdserverpb::Compare;

// The enums of store/types.h list their values in the wire's order.
static_assert(static_cast<int>(Compare::Relation::not_equal) == WireCompare::NOT_EQUAL);
static_assert(static_cast<int>(Compare::Target::lease) == WireCompare::LEASE);
static_assert(static_cast<int>(SortOrder::descending) == RangeRequest::DESCEND);
static_assert(static_cast<int>(SortTarget::value) == RangeRequest::VALUE);

void fill(RangeRequest& out, const Get& get) {
  out.set_key(get.key);
  out.set_range_end(get.range_end);
  out.set_limit(get.limit);
  out.set_revision(get.revision);
  out.set_sort_order(static_cast<RangeRequest::SortOrder>(get.sort_order));
  out.set_sort_target(static_cast<RangeRequest::SortTarget>(get.sort_target));
  out.set_serializable(get.serializable);
  out.set_keys_only(get.keys_only);
  out.set_count_only(get.count_only);
  out.set_min_mod_revision(get.min_mod_revision);
  out.set_max_mod_revision(get.max_mod_revision);
  out.set_min_create_revision(get.min_create_revision);
  out.set_max_create_revision(get.max_create_revision);
}

void fill(etcdserverpb::PutRequest& out, const Put& put) {
  out.set_key(put.key);
  out.set_value(put.value);
  out.set_lease(put.lease);
  out.set_prev_kv(put.prev_kv);
  out.set_ignore_value(put.ignore_value);
  out.set_ignore_lease(put.ignore_lease);
}

void fill(etcdserverpb::DeleteRangeRequest& out, const Delete& erase) {
  out.set_key(erase.key);
  out.set_range_end(erase.range_end);
  out.set_prev_kv(erase.prev_kv);
}

void fill(WireCompare& out, const Compare& compare) {
  out.set_result(static_cast<WireCompare::CompareResult>(compare.relation));
  out.set_target(static_cast<WireCompare::CompareTarget>(compare.target));
  out.set_key(compare.key);
  out.set_range_end(compare.range_end);
  if (compare.target == Compare::Target::version) out.set_version(compare.number);
  if (compare.target == Compare::Target::create_revision) out.set_create_revision(compare.number);
  if (compare.target == Compare::Target::mod_revision) out.set_mod_revision(compare.number);
  if (compare.target == Compare::Target::value) out.set_value(compare.value);
  if (compare.target == Compare::Target::lease) out.set_lease(compare.number);
}

void fill(etcdserverpb::TxnRequest& out, const Txn& txn);

void fill(etcdserverpb::RequestOp& out, const Op& op) {
  if (const auto* get = std::get_if<Get>(&op)) fill(*out.mutable_request_range(), *get);
  if (const auto* put = std::get_if<Put>(&op)) fill(*out.mutable_request_put(), *put);
  if (const auto* del = std::get_if<Delete>(&op)) fill(*out.mutable_request_delete_range(), *del);
  if (const auto* txn = std::get_if<Txn>(&op)) fill(*out.mutable_request_txn(), *txn);
}

void fill(etcdserverpb::TxnRequest& out, const Txn& txn) {
  for (const Compare& compare : txn.compares) fill(*out.add_compare(), compare);
  for (const Op& op : txn.success) fill(*out.add_success(), op);
  for (const Op& op : txn.failure) fill(*out.add_failure(), op);
}

template <class Message, class Request>
std::string encode_as(const Request& request) {
  // The messages of a usual request fit into this block, and need no allocation.
  alignas(std::max_align_t) char first_block[4096];
  google::protobuf::Arena arena(first_block, sizeof(first_block));
  Message& message = *Message::default_instance().New(&arena);
  fill(message, request);
  return message.SerializeAsString();
}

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

std::string encode_request(const Get& get) {
  return encode_as<RangeRequest>(get);
}

std::string encode_request(const Put& put) {
  return encode_as<etcdserverpb::PutRequest>(put);
}

std::string encode_request(const Delete& erase) {
  return encode_as<etcdserverpb::DeleteRangeRequest>(erase);
}

std::string encode_request(const Txn& txn) {
  return encode_as<etcdserverpb::TxnRequest>(txn);
}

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
