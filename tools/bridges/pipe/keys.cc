#include "conclave/pipe/keys.h"

#include <optional>
#include <string>
#include <utility>
#include <variant>

#include "conclave/base/overloaded.h"
#include "conclave/base/text/base64.h"
#include "conclave/session/turn/claim_machine.h"

namespace conclave::pipe_bridge {
namespace {

Result<Json> answer_of(const Result<TxnResult>& done) {
  if (!done) return done.error();
  if (done->results.size() != 1) return session::malformed_answer();
  const auto read = [](const GetResult& got) {
    return Json{{"value", got.kvs.empty() ? Json() : Json(base64(got.kvs.front().value))}};
  };
  return std::visit(Overloaded{read,
                               [](const DeleteResult& gone) {
                                 return Json{{"deleted", gone.deleted > 0}};
                               },
                               [](const auto&) { return Json::object(); }},
                    done->results.front());
}

}  // namespace

Result<void> access_key(Calls& calls, const Holds& holds, const Call& call, Request& request) {
  const std::string key = request.needed_text("key");
  Op operation = Get{.key = key};
  if (call.op == "put") operation = Put{.key = key, .value = request.needed_bytes("value")};
  if (call.op == "delete") operation = Delete{.key = key};
  const std::optional<RequestId> hold = request.number("while");
  if (Result<void> good = request.check(); !good) return good;
  // These are not cancelled, so that a write ends before the locks are released.
  const auto done = [&calls, call, key](const Result<TxnResult>& result) {
    Result<Json> answer = answer_of(result);
    if (answer && call.op != "get") answer->update(calls.changes_of({key}, *result));
    calls.answer(call, std::move(answer));
  };
  if (!hold) {
    calls.client().async_txn({.success = {std::move(operation)}}, {}, done);
    return {};
  }
  Result<GuardedTxn> txn = holds.txn(*hold);
  if (!txn) return txn.error();
  txn->then(std::move(operation)).async_commit({.deadline = calls.request_deadline()}, done);
  return {};
}

}  // namespace conclave::pipe_bridge
