#include "conclave/election/leader_state.h"

#include <atomic>
#include <chrono>
#include <utility>

#include "conclave/base/bytes.h"
#include "conclave/election/state_removal.h"
#include "conclave/machine/own_thread.h"
#include "conclave/session/fields.h"
#include "conclave/session/store_calls.h"
#include "conclave/store/async_call.h"

namespace conclave::election {
namespace {

// Counters are compared only between writes on the same lease, so a per-process counter is enough.
std::uint64_t next_counter() {
  static std::atomic<std::uint64_t> counter = 0;
  return ++counter;
}

Result<void> outcome_of(const Result<TxnResult>& done, const Store& store, const Guard& guard) {
  if (done && done->succeeded) return {};
  if (done) return Error{Errc::not_held, "the term has ended or is paused; nothing was published"};
  Error error = done.error();
  if (error.reason == ErrorReason::missing_right) {
    const std::string key = std::string(store.key_namespace()) + state_key_of(guard.key());
    error.message += "; the user needs permission to read and write the prefix " +
                     key.substr(0, key.rfind('/') + 1);
  }
  return error;
}

}  // namespace

Txn state_write(const Guard& guard, LeaseId lease, std::uint64_t counter, std::string state) {
  const std::string key = state_key_of(guard.key());
  // The counter is the value's first field, so the store can compare counters by comparing values.
  // The counter starts with our lease id, so that we compare it only with our own earlier writes.
  const std::string writer = session::hex16(static_cast<std::uint64_t>(lease)) + "-";
  session::Fields fields;
  fields.set("counter", writer + session::hex16(counter));
  const auto stored_is = [&key](Compare::Relation relation, std::string value) {
    return Compare{.key = key,
                   .target = Compare::Target::value,
                   .relation = relation,
                   .value = std::move(value)};
  };
  Txn newest;
  newest.compares = {stored_is(Compare::Relation::greater, fields.encode()),
                     stored_is(Compare::Relation::less, prefix_end("counter=" + writer))};
  fields.set("fence", guard.fence().revision);
  fields.set("key", guard.key());
  fields.set("state", std::move(state));
  newest.failure.emplace_back(Put{.key = key, .value = fields.encode(), .lease = lease});
  Txn txn;
  // Check that the leader's key is still on our lease. Pausing the election moves the key to
  // another lease, and a different process may then continue the term.
  txn.compares = {guard.compare(),
                  {.key = guard.key(), .target = Compare::Target::lease, .number = lease}};
  txn.success.emplace_back(std::move(newest));
  // etcd 3.4 does not check permissions in a nested transaction. It would accept a forbidden put,
  // and then refuse all later writes on our lease. To make etcd check our permission first, we add
  // a delete of an unused key to the outer transaction.
  txn.failure.emplace_back(Delete{.key = key + "+"});
  return txn;
}

std::optional<std::string> state_of(const Leader& leader, std::string_view stored) {
  const session::Fields fields = session::Fields::of(stored);
  const bool is_of_term =
      fields.text("key") == leader.key && fields.number("fence") == leader.fence.revision;
  return is_of_term ? std::optional(fields.text("state")) : std::nullopt;
}

Result<void> publish(const std::shared_ptr<session::Claim>& turn, std::string state) {
  remove_state_after(turn, state_key_of(turn->key()));
  Txn txn = state_write(turn->guard(), turn->session().lease(), next_counter(), std::move(state));
  return outcome_of(session::commit(turn->store(), std::move(txn)), turn->store(), turn->guard());
}

void async_publish(const std::shared_ptr<session::Claim>& turn, std::string state,
                   AsyncOptions options, Handler<void> done) {
  remove_state_after(turn, state_key_of(turn->key()));
  Store& store = turn->store();
  const Guard guard = turn->guard();
  const LeaseId lease = turn->session().lease();
  Executor& executor = store.executor();
  const Instant deadline = options.deadline.value_or(executor.now() + std::chrono::seconds(5));
  auto start = [&store, guard, txn = state_write(guard, lease, next_counter(), std::move(state)),
                deadline](const Handler<void>& finish) {
    machine::mark_own_thread(store.executor());
    store.txn(txn, deadline, [&store, guard, finish](const Result<TxnResult>& response) {
      finish(outcome_of(response, store, guard));
    });
  };
  call_with_handler<void>(executor, std::move(options.stop), Errc::unknown_outcome,
                          std::move(start), std::move(done));
}

}  // namespace conclave::election
