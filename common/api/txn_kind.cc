#include "conclave/api/txn_kind.h"

namespace conclave::api {
namespace {

using etcdserverpb::RequestOp;
using etcdserverpb::TxnRequest;

template <class Predicate>
bool all_operations(const TxnRequest& request, const Predicate& predicate) {
  for (const auto* branch : {&request.success(), &request.failure()}) {
    for (const RequestOp& operation : *branch) {
      const bool holds = operation.has_request_txn()
                             ? all_operations(operation.request_txn(), predicate)
                             : predicate(operation);
      if (!holds) return false;
    }
  }
  return true;
}

}  // namespace

bool is_read_only(const TxnRequest& request) {
  return all_operations(request,
                        [](const RequestOp& operation) { return operation.has_request_range(); });
}

bool has_put(const TxnRequest& request) {
  return !all_operations(request,
                         [](const RequestOp& operation) { return !operation.has_request_put(); });
}

bool is_serializable(const TxnRequest& request) {
  return all_operations(request, [](const RequestOp& operation) {
    return operation.has_request_range() && operation.request_range().serializable();
  });
}

}  // namespace conclave::api
