#include "conclave/client/core/core.h"

#include <algorithm>
#include <cstddef>
#include <ranges>
#include <utility>
#include <variant>

#include <google/protobuf/arena.h>

#include "conclave/api/rpc.pb.h"
#include "conclave/client/convert.h"
#include "conclave/client/core/cluster_check.h"

namespace conclave::client {

namespace {

// The store may have carried out the request, but its reply does not say how.
Error malformed_reply(CallKind kind) {
  return {kind == CallKind::write ? Errc::unknown_outcome : Errc::unavailable,
          "the reply is malformed"};
}

// True if `result` has a result of the right type for each operation of the branch that it names.
// Callers of Store::txn rely on that when they index the results.
bool is_result_of(const Txn& txn, const TxnResult& result) {
  return std::ranges::equal(result.succeeded ? txn.success : txn.failure, result.results,
                            [](const Op& op, const OpResult& op_result) {
                              // Both variants list their types in the same order.
                              if (op.index() != op_result.index()) return false;
                              const Txn* nested = std::get_if<Txn>(&op);
                              return nested == nullptr ||
                                     is_result_of(*nested, std::get<TxnResult>(op_result));
                            });
}

// True if `txn` has no operation at any depth. Sets `key` to a key that it compares, if any.
bool only_compares(const Txn& txn, std::string& key) {
  if (!txn.compares.empty()) key = txn.compares.front().key;
  const auto is_bare = [&key](const Op& op) {
    return std::holds_alternative<Txn>(op) && only_compares(std::get<Txn>(op), key);
  };
  return std::ranges::all_of(txn.success, is_bare) && std::ranges::all_of(txn.failure, is_bare);
}

// Makes the call, parses the reply as `Reply`, and gives `convert`'s result to `done`.
template <class Reply, class Done, class Convert>
void call(StoreCore& core, std::string_view method, std::string request, CallKind kind,
          Instant deadline, Done done, Convert convert) {
  core.caller().call({.method = std::string(method),
                      .message = std::move(request),
                      .kind = kind,
                      .deadline = deadline},
                     [&core, kind, done = std::move(done),
                      convert = std::move(convert)](const Result<std::string>& bytes) {
                       if (!bytes) return done(bytes.error());
                       // An arena saves three of the five allocations for each key. A short reply
                       // fits into its first block.
                       alignas(std::max_align_t) char first_block[2048];
                       google::protobuf::Arena arena(first_block, sizeof(first_block));
                       Reply& reply = *Reply::default_instance().New(&arena);
                       if (reply.ParseFromString(*bytes)) {
                         core.note_answer(reply.header().cluster_id(), kind);
                         return done(convert(reply));
                       }
                       done(malformed_reply(kind));
                     });
}

std::int64_t whole_seconds(Duration ttl) {
  return std::chrono::ceil<std::chrono::seconds>(ttl).count();
}

}  // namespace

Result<std::unique_ptr<StoreCore>> StoreCore::open(Executor& executor, ChannelFactory& factory,
                                                   CoreOptions options) {
  std::unique_ptr<NamespaceChannels> inside;
  if (!options.key_namespace.empty()) {
    inside = std::make_unique<NamespaceChannels>(executor, factory, options.key_namespace);
  }
  auto endpoints = Endpoints::open(inside ? *inside : factory, options.endpoints);
  if (!endpoints) return std::move(endpoints).error();
  return std::unique_ptr<StoreCore>(
      new StoreCore(executor, std::move(inside), *std::move(endpoints), std::move(options)));
}

StoreCore::StoreCore(Executor& executor, std::unique_ptr<NamespaceChannels> channels,
                     std::unique_ptr<Endpoints> endpoints, CoreOptions options)
    : executor_(&executor),
      random_(options.seed),
      on_answer_(std::move(options.on_answer)),
      on_endpoints_(std::move(options.on_endpoints)),
      sync_options_(options.sync),
      monitor_(executor, std::move(options.on_event), options.key_namespace),
      namespace_(std::move(channels)),
      endpoints_(std::move(endpoints)),
      dialer_(std::make_unique<Dialer>(executor, *endpoints_, random_, &monitor_)),
      caller_(std::make_unique<Caller>(executor, *endpoints_, *dialer_, random_,
                                       std::move(options.credentials))),
      renewer_(std::make_unique<Renewer>(executor, *endpoints_, *dialer_, *caller_, random_,
                                         options.dial_timeout)),
      watches_(std::make_unique<WatchHub>(executor, *endpoints_, *dialer_, *caller_, random_,
                                          options.dial_timeout)) {
  start_with_given_endpoints();
}

void StoreCore::start_with_given_endpoints() {
  endpoints_changed();
  probe_ = std::make_unique<EndpointProbe>(*executor_, *endpoints_, dialer_->connections(),
                                           *caller_, *renewer_, *watches_);
  if (sync_options_.interval == Duration::zero()) return;
  sync_ = std::make_unique<MemberSync>(*executor_, *endpoints_, *dialer_, *caller_, sync_options_,
                                       [this] { endpoints_changed(); });
}

void StoreCore::endpoints_changed() {
  // The watches come first, because they ask a last question on the connection that is closed.
  watches_->endpoints_changed();
  dialer_->endpoints_changed();
  renewer_->move_to_current_endpoint();
  if (on_endpoints_) on_endpoints_(endpoints_->names(endpoints_->rotation()));
}

Result<bool> StoreCore::set_endpoints(const std::vector<std::string>& names) {
  Result<bool> has_changed = endpoints_->set_given(names);
  if (has_changed && *has_changed) start_with_given_endpoints();
  return has_changed;
}

void StoreCore::note_answer(std::uint64_t cluster_id, CallKind kind) {
  endpoints_->answered_by(cluster_id);
  if (kind == CallKind::write) probe_->note_write();
  if (on_answer_) on_answer_();
}

void StoreCore::close() {
  sync_.reset();
  probe_.reset();
  watches_.reset();
  renewer_.reset();
  caller_.reset();
  dialer_.reset();
  endpoints_.reset();
}

void StoreCore::get(Get get, Instant deadline, Done<GetResult> done) {
  call<etcdserverpb::RangeResponse>(*this, "/etcdserverpb.KV/Range", encode_request(get),
                                    CallKind::read, deadline, std::move(done),
                                    [](auto& reply) { return from_wire(reply); });
}

void StoreCore::put(Put put, Instant deadline, Done<PutResult> done) {
  call<etcdserverpb::PutResponse>(*this, "/etcdserverpb.KV/Put", encode_request(put),
                                  CallKind::write, deadline, std::move(done),
                                  [](auto& reply) { return from_wire(reply); });
}

void StoreCore::erase(Delete erase, Instant deadline, Done<DeleteResult> done) {
  call<etcdserverpb::DeleteRangeResponse>(
      *this, "/etcdserverpb.KV/DeleteRange", encode_request(erase), CallKind::write, deadline,
      std::move(done), [](auto& reply) { return from_wire(reply); });
}

void StoreCore::txn(Txn txn, Instant deadline, Done<TxnResult> done) {
  if (cluster_check_ != nullptr) cluster_check_->prepare();
  if (cluster_check_ == nullptr || !cluster_check_->has_several_endpoints() ||
      !is_acquisition(txn)) {
    return send_txn(std::move(txn), deadline, std::move(done));
  }
  cluster_check_->admit(deadline, [this, txn = std::move(txn), deadline,
                                   done = std::move(done)](const Result<void>& admitted) mutable {
    if (admitted) return send_txn(std::move(txn), deadline, std::move(done));
    executor_->post([done = std::move(done), error = admitted.error()] { done(error); });
  });
}

void StoreCore::send_txn(Txn txn, Instant deadline, Done<TxnResult> done) {
  const CallKind kind = is_read_only(txn) ? CallKind::read : CallKind::write;
  // A member answers a transaction without operations from its own copy, which may be stale. A read
  // makes it ask a quorum. Whoever may compare a key may also read it.
  std::string key;
  const bool adds_read = kind == CallKind::read && only_compares(txn, key) && !key.empty();
  if (adds_read) txn.failure.emplace_back(Get{.key = std::move(key), .count_only = true});
  std::string request = encode_request(txn);
  auto convert = [txn = std::move(txn), kind, adds_read](auto& reply) -> Result<TxnResult> {
    TxnResult result = from_wire(reply);
    if (!is_result_of(txn, result)) return malformed_reply(kind);
    if (adds_read && !result.succeeded) result.results.pop_back();
    return result;
  };
  call<etcdserverpb::TxnResponse>(*this, "/etcdserverpb.KV/Txn", std::move(request), kind, deadline,
                                  std::move(done), std::move(convert));
}

void StoreCore::compact(std::int64_t revision, bool physical, Instant deadline,
                        Done<std::int64_t> done) {
  etcdserverpb::CompactionRequest request;
  request.set_revision(revision);
  request.set_physical(physical);
  call<etcdserverpb::CompactionResponse>(
      *this, "/etcdserverpb.KV/Compact", request.SerializeAsString(), CallKind::write, deadline,
      std::move(done), [](const auto& reply) { return reply.header().revision(); });
}

void StoreCore::grant(Duration ttl, LeaseId id, Instant deadline, Done<Grant> done) {
  if (cluster_check_ != nullptr) cluster_check_->prepare();
  etcdserverpb::LeaseGrantRequest request;
  request.set_ttl(whole_seconds(ttl));
  request.set_id(id);
  call<etcdserverpb::LeaseGrantResponse>(
      *this, "/etcdserverpb.Lease/LeaseGrant", request.SerializeAsString(), CallKind::write,
      deadline, std::move(done),
      [this, sent_at = executor_->now()](const auto& reply) -> Result<Grant> {
        if (!reply.error().empty()) return Error{Errc::refused, reply.error()};
        if (sync_) sync_->note_grant();
        return Grant{
            .id = reply.id(), .ttl = std::chrono::seconds(reply.ttl()), .sent_at = sent_at};
      });
}

void StoreCore::revoke(LeaseId id, Instant deadline, Done<void> done) {
  etcdserverpb::LeaseRevokeRequest request;
  request.set_id(id);
  call<etcdserverpb::LeaseRevokeResponse>(
      *this, "/etcdserverpb.Lease/LeaseRevoke", request.SerializeAsString(), CallKind::write,
      deadline, std::move(done), [](const auto&) { return Result<void>(); });
}

void StoreCore::renew(LeaseId id, Instant deadline, Done<Renewal> done) {
  renewer_->renew(id, deadline, std::move(done));
}

void StoreCore::lease_info(LeaseId id, bool with_keys, Instant deadline, Done<LeaseInfo> done) {
  etcdserverpb::LeaseTimeToLiveRequest request;
  request.set_id(id);
  request.set_keys(with_keys);
  call<etcdserverpb::LeaseTimeToLiveResponse>(
      *this, "/etcdserverpb.Lease/LeaseTimeToLive", request.SerializeAsString(), CallKind::read,
      deadline, std::move(done), [](const auto& reply) {
        return LeaseInfo{.remaining = std::chrono::seconds(reply.ttl()),
                         .granted = std::chrono::seconds(reply.grantedttl()),
                         .keys = {reply.keys().begin(), reply.keys().end()}};
      });
}

void StoreCore::leases(Instant deadline, Done<std::vector<LeaseId>> done) {
  call<etcdserverpb::LeaseLeasesResponse>(
      *this, "/etcdserverpb.Lease/LeaseLeases", /*request=*/{}, CallKind::read, deadline,
      std::move(done), [](const auto& reply) {
        const auto id_of = [](const auto& lease) -> LeaseId { return lease.id(); };
        return reply.leases() | std::views::transform(id_of) | std::ranges::to<std::vector>();
      });
}

std::unique_ptr<WatchHandle> StoreCore::watch(Watch watch,
                                              std::function<void(const WatchNotice&)> sink) {
  return watches_->watch(std::move(watch), std::move(sink));
}

}  // namespace conclave::client
