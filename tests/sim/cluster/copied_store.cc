#include "tests/sim/cluster/copied_store.h"

#include <algorithm>
#include <utility>

#include "conclave/client/convert.h"

namespace conclave::sim {
namespace {

template <class Request, class Operation>
Request request_of(const Operation& operation) {
  Request request;
  EXPECT_TRUE(request.ParseFromString(client::encode_request(operation)));
  return request;
}

constexpr auto kFromWire = [](auto reply) { return client::from_wire(reply); };

}  // namespace

void CopiedStore::poll(const bool& is_served, Instant deadline, std::function<void()> then) {
  if (is_served || executor_.now() >= deadline) {
    executor_.run_at(executor_.now() + delay(), std::move(then));
    return;
  }
  executor_.run_at(executor_.now() + std::chrono::milliseconds(10),
                   [this, &is_served, deadline, then] { poll(is_served, deadline, then); });
}

template <class Response, class Request, class T, class Convert>
void CopiedStore::call(Request request, Instant deadline, Done<T> done, Convert convert) {
  executor_.run_at(executor_.now() + delay(),
                   [this, request = std::move(request), deadline, done = std::move(done), convert] {
                     if (!cluster_.runs(member))
                       return done(Error{Errc::unavailable, "the member is down"});
                     const auto& outcome = cluster_.call<Response>(member, request);
                     poll(outcome.is_served, deadline, [&outcome, done, convert] {
                       if (!outcome.is_served)
                         return done(Error{Errc::unknown_outcome, "no answer"});
                       done(convert(outcome.response));
                     });
                   });
}

void CopiedStore::get(Get get, Instant deadline, Done<GetResult> done) {
  call<etcdserverpb::RangeResponse>(request_of<etcdserverpb::RangeRequest>(get), deadline,
                                    std::move(done), kFromWire);
}

void CopiedStore::put(Put put, Instant deadline, Done<PutResult> done) {
  call<etcdserverpb::PutResponse>(request_of<etcdserverpb::PutRequest>(put), deadline,
                                  std::move(done), kFromWire);
}

void CopiedStore::erase(Delete erase, Instant deadline, Done<DeleteResult> done) {
  call<etcdserverpb::DeleteRangeResponse>(request_of<etcdserverpb::DeleteRangeRequest>(erase),
                                          deadline, std::move(done), kFromWire);
}

void CopiedStore::txn(Txn txn, Instant deadline, Done<TxnResult> done) {
  Done<TxnResult> noted = [this, done = std::move(done)](Result<TxnResult> answer) {
    if (!answer && answer.error().code == Errc::unknown_outcome) has_unanswered_txn = true;
    done(std::move(answer));
  };
  call<etcdserverpb::TxnResponse>(request_of<etcdserverpb::TxnRequest>(txn), deadline,
                                  std::move(noted), kFromWire);
}

void CopiedStore::grant(Duration ttl, LeaseId id, Instant deadline, Done<Grant> done) {
  etcdserverpb::LeaseGrantRequest request;
  request.set_id(id);
  request.set_ttl(std::chrono::ceil<std::chrono::seconds>(ttl).count());
  call<etcdserverpb::LeaseGrantResponse>(
      request, deadline, std::move(done), [sent_at = executor_.now()](const auto& reply) {
        return Grant{reply.id(), std::chrono::seconds(reply.ttl()), sent_at};
      });
}

void CopiedStore::revoke(LeaseId id, Instant deadline, Done<void> done) {
  etcdserverpb::LeaseRevokeRequest request;
  request.set_id(id);
  call<etcdserverpb::LeaseRevokeResponse>(request, deadline, std::move(done),
                                          [](const auto&) { return Result<void>(); });
}

void CopiedStore::renew(LeaseId id, Instant deadline, Done<Renewal> done) {
  etcdserverpb::LeaseKeepAliveRequest request;
  request.set_id(id);
  call<etcdserverpb::LeaseKeepAliveResponse>(
      request, deadline, std::move(done),
      [sent_at = executor_.now()](const auto& reply) -> Result<Renewal> {
        if (reply.ttl() <= 0) return Error{Errc::not_found, "no such lease"};
        return Renewal{sent_at, std::chrono::seconds(reply.ttl()),
                       client::from_wire(reply.header())};
      });
}

void CopiedStore::lease_info(LeaseId id, bool with_keys, Instant deadline, Done<LeaseInfo> done) {
  ++listings;
  etcdserverpb::LeaseTimeToLiveRequest request;
  request.set_id(id);
  request.set_keys(with_keys);
  call<etcdserverpb::LeaseTimeToLiveResponse>(
      request, deadline, std::move(done), [this](const auto& reply) -> Result<LeaseInfo> {
        if (refuses_listings) return Error{Errc::permission_denied, "permission denied"};
        LeaseInfo info{.keys = {reply.keys().begin(), reply.keys().end()}};
        info.keys.push_back(stale_key);
        return info;
      });
}

std::unique_ptr<WatchHandle> CopiedStore::watch(Watch, Sink sink) {
  struct Handle final : WatchHandle {
    std::shared_ptr<Sink> sink;
  };
  auto handle = std::make_unique<Handle>();
  handle->sink = std::make_shared<Sink>(std::move(sink));
  watches_.push_back(handle->sink);
  return handle;
}

void CopiedStore::end_watches() {
  for (const std::weak_ptr<Sink>& weak : std::exchange(watches_, {})) {
    executor_.post([weak] {
      const auto sink = weak.lock();
      if (!sink) return;
      (*sink)({.kind = WatchNotice::Kind::compacted, .error = {Errc::compacted, "compacted"}});
    });
  }
}

}  // namespace conclave::sim
