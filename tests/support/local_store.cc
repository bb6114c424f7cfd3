#include "tests/support/local_store.h"

#include <algorithm>
#include <variant>

namespace conclave::test {
namespace {

std::size_t bytes_in(const TxnResult& answer) {
  std::size_t bytes = 0;
  for (const OpResult& result : answer.results) {
    if (const auto* nested = std::get_if<TxnResult>(&result)) bytes += bytes_in(*nested);
    if (const auto* read = std::get_if<GetResult>(&result)) {
      for (const KeyValue& kv : read->kvs) bytes += kv.key.size() + kv.value.size();
    }
  }
  return bytes;
}

}  // namespace

template <class T>
void LocalStore::answer(Instant deadline, Done<T> done, std::function<Result<T>()> at_store) {
  if (away_) {
    loop_.run_at(deadline, [done] { done(Error{Errc::unavailable, "the store is away"}); });
    return;
  }
  loop_.post([done = std::move(done), at_store = std::move(at_store)] { done(at_store()); });
}

LocalStore::LocalStore() {
  model_.on_change = [this](const std::vector<Event>&) { post_deliveries(); };
}

LocalStore::~LocalStore() {
  loop_.stop();
}

void LocalStore::set_full(bool full) {
  loop_.post([this, full] { model_.set_full(full); });
}

void LocalStore::fail_transactions(std::deque<Errc> codes) {
  loop_.post([this, codes = std::move(codes)] { failures_ = codes; });
}

void LocalStore::fail_revocations(int count) {
  loop_.post([this, count] { failing_revocations_ = count; });
}

void LocalStore::back_up() {
  loop_.post([this] { backup_ = model_; });
}

void LocalStore::restore() {
  loop_.post([this] {
    model_ = backup_;
    const Error cause{Errc::compacted, "the store has gone back", ErrorReason::store_replaced};
    for (const std::weak_ptr<State>& weak : std::exchange(watches_, {})) {
      const auto state = weak.lock();
      if (state) state->sink({.kind = WatchNotice::Kind::compacted, .error = cause});
    }
  });
}

void LocalStore::expire(LeaseId lease) {
  loop_.post([this, lease] { static_cast<void>(model_.revoke(lease)); });
}

void LocalStore::get(Get get, Instant deadline, Done<GetResult> done) {
  answer<GetResult>(deadline, std::move(done), [this, get = std::move(get)] {
    Result<GetResult> read = model_.get(get);
    if (read && get.count_only) read->kvs.clear();
    if (read) keys_read_ += read->kvs.size();
    return read;
  });
}

void LocalStore::txn(Txn txn, Instant deadline, Done<TxnResult> done) {
  answer<TxnResult>(deadline, std::move(done), [this, txn = std::move(txn)]() -> Result<TxnResult> {
    if (failures_.empty()) {
      Result<TxnResult> result = model_.txn(txn);
      if (result) bytes_fetched_ += bytes_in(*result);
      return result;
    }
    const Errc code = failures_.front();
    failures_.pop_front();
    return Error{code, "the test has asked for this failure"};
  });
}

void LocalStore::put(Put put, Instant deadline, Done<PutResult> done) {
  Txn one;
  one.success.emplace_back(std::move(put));
  answer<PutResult>(deadline, std::move(done), [this, one]() -> Result<PutResult> {
    const Result<TxnResult> result = model_.txn(one);
    if (!result) return result.error();
    return PutResult{result->revision, {}};
  });
}

void LocalStore::erase(Delete erase, Instant deadline, Done<DeleteResult> done) {
  Txn one;
  one.success.emplace_back(std::move(erase));
  answer<DeleteResult>(deadline, std::move(done), [this, one]() -> Result<DeleteResult> {
    return std::get<DeleteResult>(model_.txn(one).value().results.front());
  });
}

void LocalStore::compact(std::int64_t revision, bool, Instant deadline, Done<std::int64_t> done) {
  answer<std::int64_t>(deadline, std::move(done), [this, revision]() -> Result<std::int64_t> {
    model_.compact(revision);
    return model_.revision();
  });
}

void LocalStore::grant(Duration ttl, LeaseId id, Instant deadline, Done<Grant> done) {
  const Instant sent_at = loop_.now();
  answer<Grant>(deadline, std::move(done), [=, this] {
    Result<Grant> granted = model_.grant(ttl, id, sent_at);
    if (granted) granted->sent_at = sent_at;
    return granted;
  });
}

void LocalStore::revoke(LeaseId id, Instant deadline, Done<void> done) {
  answer<void>(deadline, std::move(done), [this, id]() -> Result<void> {
    if (failing_revocations_ == 0) return model_.revoke(id);
    --failing_revocations_;
    return Error{Errc::unavailable, "the test has asked for this failure"};
  });
}

void LocalStore::renew(LeaseId id, Instant deadline, Done<Renewal> done) {
  const Instant sent_at = loop_.now();
  answer<Renewal>(deadline, std::move(done), [=, this]() -> Result<Renewal> {
    const Result<Duration> ttl = model_.renew(id, sent_at);
    if (!ttl) return ttl.error();
    return Renewal{sent_at, *ttl};
  });
}

void LocalStore::lease_info(LeaseId, bool, Instant deadline, Done<LeaseInfo> done) {
  answer<LeaseInfo>(deadline, std::move(done), []() -> Result<LeaseInfo> { return LeaseInfo{}; });
}

void LocalStore::leases(Instant deadline, Done<std::vector<LeaseId>> done) {
  answer<std::vector<LeaseId>>(deadline, std::move(done), []() -> Result<std::vector<LeaseId>> {
    return std::vector<LeaseId>{};
  });
}

std::unique_ptr<WatchHandle> LocalStore::watch(Watch watch,
                                               std::function<void(const WatchNotice&)> sink) {
  auto state = std::make_shared<State>(State{std::move(watch), std::move(sink), 0});
  state->next = state->watch.start_revision;
  state->announces = state->next == 0;
  if (state->next == 0) state->next = model_.revision() + 1;
  watches_.push_back(state);
  post_deliveries();
  return std::make_unique<Handle>(std::move(state));
}

void LocalStore::post_deliveries() {
  loop_.post([this] {
    std::erase_if(watches_, [](const auto& weak) { return weak.expired(); });
    const std::vector<std::weak_ptr<State>> watches = watches_;
    for (const std::weak_ptr<State>& weak : watches) {
      if (const auto state = weak.lock()) deliver(*state);
    }
  });
}

void LocalStore::deliver(State& state) {
  if (std::exchange(state.announces, false)) {
    post_deliveries();
    return state.sink({.kind = WatchNotice::Kind::created, .revision = state.next - 1});
  }
  WatchNotice notice;
  notice.revision = model_.revision();
  notice.events = model_.events(state.watch, state.next, model_.revision());
  state.next = std::max(state.next, model_.revision() + 1);
  if (!notice.events.empty()) state.sink(notice);
}

}  // namespace conclave::test
