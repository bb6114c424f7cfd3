// Changes that are made in one call.
#include <utility>

#include "conclave/mvcc/store.h"
#include "conclave/mvcc/walks/write_walk.h"

namespace conclave::mvcc {
namespace {

template <class Response>
Applied<Response> published(Changes& changes) {
  return {{}, changes.publish(), changes.take_lease_changes()};
}

template <class Response>
api::Reply<Applied<Response>> in_one_go(WriteWalk walk, const LeaseChecker& leases) {
  WalkBudget budget = WalkBudget::unlimited();
  if (const api::Reply<bool> done = walk.step(leases, budget); !done) return done.error();
  Applied<Response> applied = published<Response>(walk.changes());
  std::optional<ResponseWalk> rest = walk.respond(applied.response);
  const api::Reply<bool> read = rest ? rest->step(budget) : true;
  if (!read && read.error() == api::Refusal::corrupt) return read.error();
  applied.response_too_large = !read;
  return applied;
}

}  // namespace

api::Reply<Applied<etcdserverpb::PutResponse>> Store::put(const etcdserverpb::PutRequest& request,
                                                          const LeaseChecker& leases) {
  etcdserverpb::PutResponse response;
  auto applied = put(request, leases, &response);
  if (!applied) return applied.error();
  return Applied<etcdserverpb::PutResponse>{std::move(response), std::move(applied->events),
                                            std::move(applied->lease_changes)};
}

api::Reply<Applied<std::monostate>> Store::put(const etcdserverpb::PutRequest& request,
                                               const LeaseChecker& leases,
                                               etcdserverpb::PutResponse* response) {
  if (auto checked = check_lease(request, leases); !checked) return checked.error();
  if (auto checked = check_ignored(request); !checked) return checked.error();
  Changes changes(*this);
  WalkBudget budget = WalkBudget::unlimited();
  const std::optional<Revision> replaced = changes.put(request, budget);
  auto applied = published<std::monostate>(changes);
  if (response != nullptr) {
    response->mutable_header()->set_revision(current_);
    if (replaced && request.prev_kv()) read_record(*replaced, *response->mutable_prev_kv());
  }
  if (failure_) return api::Refusal::corrupt;
  return applied;
}

api::Reply<Applied<etcdserverpb::DeleteRangeResponse>> Store::delete_range(
    const etcdserverpb::DeleteRangeRequest& request) {
  return in_one_go<etcdserverpb::DeleteRangeResponse>(WriteWalk(*this, request), {});
}

api::Reply<Applied<etcdserverpb::TxnResponse>> Store::txn(const etcdserverpb::TxnRequest& request,
                                                          const LeaseChecker& leases) {
  return in_one_go<etcdserverpb::TxnResponse>(WriteWalk(*this, request), leases);
}

}  // namespace conclave::mvcc
