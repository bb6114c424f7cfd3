#include "conclave/pipe/keys.h"

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <limits>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "conclave/base/bytes.h"
#include "conclave/base/overloaded.h"
#include "conclave/base/text/base64.h"
#include "conclave/machine/actions.h"
#include "conclave/machine/wait_list.h"
#include "conclave/registry/entries.h"
#include "conclave/session/turn/claim_machine.h"
#include "conclave/store/reads.h"

namespace conclave::pipe_bridge {
namespace {

Result<Json> response_of(const Result<TxnResult>& done) {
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

// Sends the transaction, guarded by the hold if there is one. The transaction is never cancelled,
// so that a write completes before the locks are released.
void send_txn(Calls& calls, const While& hold, Txn txn, Handler<TxnResult> done) {
  if (!hold) return calls.client().async_txn(std::move(txn), {}, std::move(done));
  Result<GuardedTxn> guarded = hold();
  if (!guarded) return done(guarded.error());
  for (Compare& compare : txn.compares) guarded->when(std::move(compare));
  for (Op& operation : txn.success) guarded->then(std::move(operation));
  guarded->async_commit({.deadline = calls.request_deadline()}, std::move(done));
}

// Adds the condition that an element of the list `conditions` describes.
Result<void> add_condition(Request& condition, Txn& txn) {
  std::string key = condition.needed_bytes("key");
  if (const auto numbers = condition.numbers("incarnation"); !numbers.empty()) {
    const std::optional<registry::EntryName> name = registry::parse_key(key);
    if (!name || numbers.size() != 2)
      return Error{Errc::invalid_argument, key + " is no registered instance"};
    txn.compares.append_range(
        registry::still_registered({name->service, name->id}, {numbers[0], numbers[1]}));
    return condition.check();
  }
  const std::optional<std::int64_t> revision = condition.number("revision");
  txn.compares.push_back(revision ? modified_at(std::move(key), *revision)
                                  : value_is(std::move(key), condition.needed_bytes("value")));
  return condition.check();
}

// A placeholder for the session's lease in a put, used until the session is open.
constexpr LeaseId kSessionLease = -1;

// Adds the write that an element of the list `changes` describes, and appends its key to `keys`.
Result<void> add_change(Request& change, Txn& txn, std::vector<std::string>& keys) {
  const std::string& key = keys.emplace_back(change.needed_bytes("key"));
  if (change.flag("delete")) {
    txn.success.emplace_back(Delete{.key = key});
    return change.check();
  }
  Put put{.key = key, .value = change.needed_bytes("value")};
  if (change.flag("attach")) {
    put.lease = kSessionLease;
  } else if (change.flag("keep_attached")) {
    // The key's lease may expire at any time. That must fail a compare, and not cause an error.
    txn.compares.push_back(exists(key));
    put.ignore_lease = true;
  }
  txn.success.emplace_back(std::move(put));
  return change.check();
}

std::vector<Put*> attached_puts(Txn& txn) {
  std::vector<Put*> puts;
  for (Op& operation : txn.success) {
    Put* put = std::get_if<Put>(&operation);
    if (put != nullptr && put->lease == kSessionLease) puts.push_back(put);
  }
  return puts;
}

}  // namespace

Result<void> access_key(Calls& calls, Holds& holds, const While& hold, const Call& call,
                        Request& request) {
  const std::string key = request.needed_text("key");
  Op operation = Get{.key = key};
  if (call.op == "put") operation = Put{.key = key, .value = request.needed_bytes("value")};
  if (call.op == "delete") operation = Delete{.key = key};
  const std::optional<Duration> ttl = call.op == "put" ? request.duration("ttl_ms") : std::nullopt;
  if (Result<void> good = request.check(); !good) return good;
  const auto done = [&calls, &holds, call, key](const Result<TxnResult>& result) {
    Result<Json> answer = response_of(result);
    if (answer && call.op != "get") {
      answer->update(calls.changes_of({key}, *result));
      holds.note_write(key, false);
    }
    calls.answer(call, std::move(answer));
  };
  if (!ttl) {
    send_txn(calls, hold, {.success = {std::move(operation)}}, done);
    return {};
  }
  if (*ttl == Duration(0)) return Error{Errc::invalid_argument, "ttl must be above 0"};
  if (Result<void> good = holds.check_attachment(key); !good) return good;
  // Overwriting a key does not free its lease, so puts at about the same time share one lease.
  const Duration slack = std::chrono::floor<std::chrono::seconds>(*ttl / 100);
  auto send = [&calls, hold, done, ttl = *ttl,
               put = std::get<Put>(operation)](const Result<Grant>& grant) mutable {
    // Report `unavailable` even if the grant's outcome is unknown, because no key was written.
    if (!grant && machine::is_transient(grant.error().code))
      return done(Error{Errc::unavailable, grant.error().message});
    if (!grant) return done(grant.error());
    if (calls.expiries.size() > 1000) calls.expiries.clear();
    put.lease = (calls.expiries[ttl] = *grant).id;
    send_txn(
        calls, hold, {.success = {std::move(put)}},
        [&calls, done](const Result<TxnResult>& result) {
          if (result || result.error().code != Errc::not_found) return done(result);
          calls.expiries.clear();
          done(Error{Errc::unavailable, "the key's lease has been revoked; nothing was written"});
        });
  };
  const auto last = calls.expiries.find(*ttl);
  if (last != calls.expiries.end() && calls.executor().now() < last->second.sent_at + slack) {
    send(last->second);
  } else {
    calls.client().store().grant(*ttl + slack, 0, calls.request_deadline(), send);
  }
  return {};
}

Result<void> read_keys(Calls& calls, const While& hold, const Call& call, Request& request) {
  const std::string key = request.needed_bytes("key");
  const Get get = request.flag("prefix") ? read_prefix(key) : Get{.key = key};
  if (Result<void> good = request.check(); !good) return good;
  send_txn(calls, hold, {.success = {get}}, [&calls, call](Result<TxnResult> done) {
    if (!done) return calls.answer(call, done.error());
    if (done->results.size() != 1 || !std::holds_alternative<GetResult>(done->results.front()))
      return calls.answer(call, session::malformed_answer());
    calls.answer_from_worker(call, [read = std::make_shared<TxnResult>(*std::move(done))] {
      Json entries = Json::array();
      for (const KeyValue& kv : std::get<GetResult>(read->results.front()).kvs) {
        entries.push_back({{"key", base64(kv.key)},
                           {"value", base64(kv.value)},
                           {"revision", kv.mod_revision},
                           {"created", kv.create_revision}});
      }
      return Json{{"revision", read->revision}, {"entries", std::move(entries)}};
    });
  });
  return {};
}

Result<void> commit_keys(Calls& calls, Holds& holds, const While& hold, const Call& call,
                         Request& request) {
  std::vector<Request> conditions = request.objects("conditions");
  std::vector<Request> changes = request.objects("changes");
  if (Result<void> good = request.check(); !good) return good;
  const auto txn = std::make_shared<Txn>();
  std::vector<std::string> keys;
  for (Request& condition : conditions) {
    if (Result<void> good = add_condition(condition, *txn); !good) return good;
  }
  for (Request& change : changes) {
    if (Result<void> good = add_change(change, *txn, keys); !good) return good;
  }
  for (const Put* put : attached_puts(*txn)) {
    if (Result<void> good = holds.check_attachment(put->key); !good) return good;
  }
  const auto answer = [&calls, &holds, call, keys, txn](Result<TxnResult> done) {
    if (!done && done.error().code == Errc::mismatch) done = TxnResult{};
    if (!done && done.error().code == Errc::not_found)
      done = Error{Errc::unavailable, "the session has ended; nothing was written"};
    if (!done) return calls.answer(call, done.error());
    for (std::size_t i = 0; done->succeeded && i < keys.size(); ++i) {
      const Put* put = std::get_if<Put>(&txn->success[i]);
      if (put == nullptr || !put->ignore_lease)
        holds.note_write(keys[i], put != nullptr && put->lease != 0);
    }
    Json result = done->succeeded ? calls.changes_of(keys, *done) : Json::object();
    result["committed"] = done->succeeded;
    calls.answer(call, std::move(result));
  };
  const auto send = [&calls, hold, txn, answer](const Result<LeaseId>& lease) {
    if (!lease) return answer(lease.error());
    for (Put* put : attached_puts(*txn)) put->lease = *lease;
    send_txn(calls, hold, *txn, answer);
  };
  if (attached_puts(*txn).empty()) {
    send(LeaseId{0});
  } else {
    holds.await_lease(call, send);
  }
  return {};
}

Result<void> await_key_change(Calls& calls, const Call& call, Request& request) {
  const Get range = read_prefix(request.needed_bytes("prefix"));
  const std::int64_t seen = request.needed_number("revision");
  const std::optional<Duration> timeout = request.duration("timeout_ms");
  if (Result<void> good = request.check(); !good) return good;
  if (seen == std::numeric_limits<std::int64_t>::max())
    return Error{Errc::invalid_argument, "revision is too large"};
  struct Watching {
    std::unique_ptr<WatchHandle> handle;
    std::optional<Result<Json>> outcome;
  };
  const auto watching = std::make_shared<Watching>();
  const auto waits = std::make_shared<machine::WaitList>(calls.executor());
  const auto on_notice = [watching, waits, seen](const WatchNotice& notice) {
    using Kind = WatchNotice::Kind;
    if (notice.kind == Kind::created || notice.kind == Kind::progress) return;
    if (notice.kind == Kind::events && notice.revision <= seen) return;
    // After a compaction or a restore, anything may have changed.
    watching->outcome = notice.kind == Kind::failed ? notice.error : Result<Json>(Json::object());
    waits->wake();
  };
  // Start at `seen`, because etcd 3.4 silently drops a deletion at the compaction's revision.
  watching->handle =
      calls.client().store().watch({.key = range.key,
                                    .range_end = range.range_end,
                                    .start_revision = std::max<std::int64_t>(seen, 1),
                                    .seen_revision = seen},
                                   on_notice);
  const auto end = [&calls, call, watching, waits](Result<Json> outcome) {
    watching->handle.reset();
    calls.answer(call, std::move(outcome));
    // Close `waits` later, because it is still running this callback.
    calls.executor().post([waits] { waits->close(); });
  };
  const auto attempt = [watching, end] {
    if (watching->outcome) end(*watching->outcome);
    return watching->outcome.has_value();
  };
  std::optional<Instant> deadline;
  if (timeout) deadline = calls.executor().now() + *timeout;
  waits->add({.stop = call.stop, .deadline = deadline, .attempt = attempt, .fail = end});
  return {};
}

}  // namespace conclave::pipe_bridge
