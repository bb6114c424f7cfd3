#include "tests/support/simulated/model_client.h"

#include <algorithm>
#include <type_traits>
#include <utility>
#include <variant>

namespace conclave::sim {
namespace {

using namespace std::chrono_literals;

// Passes on the first of several possible answers.
template <class T>
struct Answer {
  Store::Done<T> done;
  Executor::TimerId timer = 0;

  void give(Executor& executor, Result<T> result) {
    if (!done) return;
    executor.cancel(timer);
    const Store::Done<T> once = std::exchange(done, nullptr);
    once(std::move(result));
  }
};

}  // namespace

Result<Grant> ModelServer::grant(Duration ttl, LeaseId id) {
  Result<Grant> granted = store_.grant(ttl, id, world_.now());
  if (granted) world_.after(ttl, [this, id = granted->id] { expire(id); });
  return granted;
}

void ModelServer::after_sync(std::function<void()> apply) {
  if (sync_time == 0s) return apply();
  if (last_sync_begins_ <= world_.now()) {
    last_sync_begins_ = std::max(world_.now(), last_sync_begins_ + sync_time);
  }
  world_.at(last_sync_begins_ + sync_time, std::move(apply));
}

void ModelServer::expire(LeaseId id) {
  const Instant expires_at = store_.expires_at(id);
  if (expires_at == Instant::max()) return;
  if (world_.now() < expires_at) {
    world_.at(expires_at, [this, id] { expire(id); });
    return;
  }
  world_.after(world_.between(0ms, 1000ms), [this, id] { static_cast<void>(store_.revoke(id)); });
}

void ModelServer::restore(const ModelStore& backup, bool same_id) {
  store_ = backup;
  if (!same_id) ++identity_.cluster_id;
  ++identity_.incarnation;
  restored_revision_ = store_.revision();
  store_.renew_all(world_.now());
  for (const auto& [id, expires_at] : store_.leases()) {
    world_.at(expires_at, [this, id = id] { expire(id); });
  }
  tell_subscribers();
}

void ModelServer::subscribe(const std::shared_ptr<std::function<void()>>& on_revision) {
  std::erase_if(subscribers_, [](const auto& weak) { return weak.expired(); });
  subscribers_.push_back(on_revision);
}

void ModelServer::changed(const std::vector<Event>& events) {
  if (on_change) on_change(events);
  tell_subscribers();
}

void ModelServer::tell_subscribers() {
  for (std::size_t i = 0; i < subscribers_.size(); ++i) {
    if (const auto subscriber = subscribers_[i].lock()) (*subscriber)();
  }
}

Duration ModelClient::delay() {
  if (unlucky(weather_.slow)) return world().between(0ms, weather_.slow_max);
  return world().between(100us, weather_.usual_max);
}

template <class T>
void ModelClient::mutate(Instant deadline, std::function<Result<T>()> at_server, Done<T> done) {
  const auto answer = std::make_shared<Answer<T>>();
  answer->done = [this, deadline, sent_at = executor_.now(),
                  done = std::move(done)](Result<T> result) {
    if (server_.sync_time > 0s) {
      const Instant now = executor_.now();
      if (result || now < deadline) {
        write_timeout_.note_answer(sent_at, now);
      } else {
        write_timeout_.note_timeout(sent_at, now);
      }
    }
    done(std::move(result));
  };
  const auto give_later = [this, answer](Duration after, Result<T> result,
                                         ModelIdentity identity = {}) {
    world().after(after, [this, answer, identity, result = std::move(result)]() mutable {
      executor_.post([this, answer, identity, result = std::move(result)]() mutable {
        if (identity.cluster_id != 0) heard_ = identity;
        answer->give(executor_, std::move(result));
      });
    });
  };
  if (unlucky(weather_.certainly_unsent)) {
    return give_later(delay(), Error{Errc::unavailable, "connection refused"});
  }
  const Error unknown{Errc::unknown_outcome, "no answer"};
  answer->timer =
      executor_.run_at(deadline, [this, answer, unknown] { answer->give(executor_, unknown); });
  // A restore drops the requests that are in flight to the former cluster.
  const std::uint64_t sent_to = server_.identity().incarnation;
  if (unlucky(weather_.stray)) {
    world().after(world().between(0ms, 6s), [this, sent_to, at_server = std::move(at_server)] {
      if (!server_.away() && server_.identity().incarnation == sent_to) {
        static_cast<void>(at_server());
      }
    });
    return give_later(delay(), unknown);
  }
  // When a connection breaks, the client knows at once that no answer will come; when it falls
  // silent, it does not.
  const bool told = world().chance(1, 2);
  if (unlucky(weather_.request_lost)) {
    if (told) give_later(delay(), unknown);
    return;
  }
  const bool reply_lost = unlucky(weather_.reply_lost);
  world().after(delay(), [=, this, at_server = std::move(at_server)] {
    if (!reachable() || server_.identity().incarnation != sent_to) {
      if (told) give_later(delay(), unknown);
      return;
    }
    server_.after_sync([=, this] {
      Result<T> result = at_server();
      if (!reply_lost) return give_later(delay(), std::move(result), server_.identity());
      if (told) give_later(delay(), unknown);
    });
  });
}

template <class T>
void ModelClient::ask(Instant deadline, std::function<Result<T>()> at_server, Done<T> done) {
  const auto answer = std::make_shared<Answer<T>>();
  answer->done = std::move(done);
  answer->timer = executor_.run_at(deadline, [this, answer] {
    answer->give(executor_, Error{Errc::timed_out, "no answer"});
  });
  // The attempts under way keep this alive.
  const auto attempt = std::make_shared<std::function<void()>>();
  *attempt = [this, answer, weak = std::weak_ptr(attempt), at_server = std::move(at_server)] {
    const auto self = weak.lock();
    const auto again = [this, answer, self] {
      world().after(100ms, [answer, self] {
        if (answer->done) (*self)();
      });
    };
    if (unlucky(weather_.request_lost)) return again();
    const bool reply_lost = unlucky(weather_.reply_lost);
    world().after(delay(), [=, this] {
      if (!reachable()) return again();
      Result<T> result = at_server();
      if (reply_lost) return again();
      const ModelIdentity identity = server_.identity();
      world().after(delay(), [this, answer, identity, result = std::move(result)]() mutable {
        executor_.post([this, answer, identity, result = std::move(result)]() mutable {
          heard_ = identity;
          answer->give(executor_, std::move(result));
        });
      });
    });
  };
  (*attempt)();
}

void ModelClient::get(Get get, Instant deadline, Done<GetResult> done) {
  ++server_.traffic.gets;
  ask<GetResult>(
      deadline, [this, get = std::move(get)] { return server_.store().get(get); }, std::move(done));
}

static bool is_serializable(const Txn& txn) {
  return txn.compares.empty() && !txn.success.empty() &&
         std::ranges::all_of(txn.success, [](const Op& op) {
           return std::holds_alternative<Get>(op) && std::get<Get>(op).serializable;
         });
}

// Answers as a member that has yet to apply the last `lag` revisions.
static Result<TxnResult> read_with_lag(ModelStore& store, Txn txn, std::int64_t lag) {
  const std::int64_t revision =
      std::max({store.revision() - lag, store.compact_revision(), std::int64_t{1}});
  for (Op& op : txn.success) std::get<Get>(op).revision = revision;
  Result<TxnResult> result = store.txn(txn);
  if (result) result->revision = revision;
  return result;
}

void ModelClient::txn(Txn txn, Instant deadline, Done<TxnResult> done) {
  const bool mutation = !is_read_only(txn);
  ++(mutation ? server_.traffic.writes : server_.traffic.reads);
  const auto at_server = [this, mutation, txn = std::move(txn)]() -> Result<TxnResult> {
    if (mutation && server_.refusal) return *server_.refusal;
    if (mutation && server_.on_write) return server_.on_write(txn);
    if (weather_.slow == 0 || !is_serializable(txn)) return server_.store().txn(txn);
    const auto lag = static_cast<std::int64_t>(server_.world().random().below(4));
    return read_with_lag(server_.store(), txn, lag);
  };
  if (mutation) {
    mutate<TxnResult>(deadline, at_server, std::move(done));
  } else {
    ask<TxnResult>(deadline, at_server, std::move(done));
  }
}

void ModelClient::put(Put put, Instant deadline, Done<PutResult> done) {
  Txn one;
  one.success.emplace_back(std::move(put));
  txn(std::move(one), deadline, [done = std::move(done)](const Result<TxnResult>& answer) {
    if (!answer) return done(answer.error());
    done(PutResult{answer->revision, {}});
  });
}

void ModelClient::erase(Delete erase, Instant deadline, Done<DeleteResult> done) {
  Txn one;
  one.success.emplace_back(std::move(erase));
  txn(std::move(one), deadline, [done = std::move(done)](const Result<TxnResult>& answer) {
    if (!answer) return done(answer.error());
    done(std::get<DeleteResult>(answer->results.front()));
  });
}

void ModelClient::compact(std::int64_t revision, bool, Instant deadline, Done<std::int64_t> done) {
  mutate<std::int64_t>(
      deadline,
      [this, revision]() -> Result<std::int64_t> {
        server_.store().compact(revision);
        return server_.store().revision();
      },
      std::move(done));
}

void ModelClient::grant(Duration ttl, LeaseId id, Instant deadline, Done<Grant> done) {
  const Instant sent_at = executor_.now();
  mutate<Grant>(
      deadline,
      [this, ttl, id, sent_at] {
        Result<Grant> granted = server_.grant(ttl, id);
        if (granted) granted->sent_at = sent_at;
        return granted;
      },
      std::move(done));
}

void ModelClient::revoke(LeaseId id, Instant deadline, Done<void> done) {
  mutate<void>(
      deadline, [this, id] { return server_.store().revoke(id); }, std::move(done));
}

void ModelClient::renew(LeaseId id, Instant deadline, Done<Renewal> done) {
  ++server_.traffic.renewals;
  const Instant sent_at = executor_.now();
  const auto at_server = [this, id, sent_at]() -> Result<Renewal> {
    const Result<Duration> ttl = server_.store().renew(id, world().now());
    if (!ttl) return ttl.error();
    return Renewal{
        sent_at,
        *ttl,
        {.revision = ModelServer::renewals_have_revision ? server_.store().revision() : 0}};
  };
  // As on conclaved, a renewal waits for the disk.
  server_.after_sync([this, deadline, at_server, done = std::move(done)] {
    ask<Renewal>(deadline, at_server, done);
  });
}

void ModelClient::lease_info(LeaseId id, bool with_keys, Instant deadline, Done<LeaseInfo> done) {
  ask<LeaseInfo>(
      deadline,
      [this, id, with_keys]() -> Result<LeaseInfo> {
        const Instant expires_at = server_.store().expires_at(id);
        LeaseInfo info;
        info.remaining = expires_at == Instant::max() ? Duration(-1) : expires_at - world().now();
        for (const auto& [key, kv] : server_.store().keys()) {
          if (with_keys && kv.lease == id) info.keys.push_back(key);
        }
        return info;
      },
      std::move(done));
}

void ModelClient::leases(Instant deadline, Done<std::vector<LeaseId>> done) {
  ask<std::vector<LeaseId>>(
      deadline,
      [this]() -> Result<std::vector<LeaseId>> {
        std::vector<LeaseId> ids;
        for (const auto& [id, expires_at] : server_.store().leases()) ids.push_back(id);
        return ids;
      },
      std::move(done));
}

struct ModelClient::WatchState {
  Watch watch;
  std::function<void(const WatchNotice&)> sink;
  std::int64_t next = 0;
  ModelIdentity made_by;  // the store that the watch last knew of; zeros: none yet
  bool scheduled = false;
  bool ended = false;
  std::shared_ptr<std::function<void()>> on_revision;
};

namespace {

// Ends the watch when it is destroyed.
class ModelWatchHandle final : public WatchHandle {
 public:
  explicit ModelWatchHandle(std::function<void()> end) : end_(std::move(end)) {}
  ~ModelWatchHandle() override { end_(); }

 private:
  std::function<void()> end_;
};

}  // namespace

std::unique_ptr<WatchHandle> ModelClient::watch(Watch watch,
                                                std::function<void(const WatchNotice&)> sink) {
  ++server_.traffic.watches;
  const auto state = std::make_shared<WatchState>();
  state->watch = std::move(watch);
  state->sink = std::move(sink);
  state->next = state->watch.start_revision;
  if (state->watch.seen_revision > 0) {
    const auto broken = broken_watches_.extract({state->watch.key, state->watch.seen_revision});
    state->made_by = broken.empty() ? heard_ : broken.mapped();
  }
  state->on_revision = std::make_shared<std::function<void()>>([this, weak = std::weak_ptr(state)] {
    if (const auto self = weak.lock()) schedule(self);
  });
  server_.subscribe(state->on_revision);
  schedule(state);
  return std::make_unique<ModelWatchHandle>([state, token = watch_token_] {
    state->ended = true;
    state->on_revision = nullptr;
  });
}

void ModelClient::schedule(const std::shared_ptr<WatchState>& state) {
  if (state->scheduled || state->ended) return;
  state->scheduled = true;
  world().after(delay(), [this, state] {
    state->scheduled = false;
    deliver(state);
  });
}

// The client detects a restore by a new cluster id, or by a revision below one that it has seen.
// The model assumes that it reconnects before the store reaches that revision again. If the id is
// the same and the client has seen nothing newer than the backup, the watch continues.
bool ModelClient::has_gone_back(WatchState& state) {
  const ModelIdentity present = server_.identity();
  if (state.made_by.cluster_id == 0) state.made_by = present;
  const ModelIdentity before = std::exchange(state.made_by, present);
  if (before.incarnation == present.incarnation) return false;
  if (before.cluster_id != present.cluster_id) return true;
  if (before.incarnation + 1 < present.incarnation) return true;
  return std::max(state.next - 1, state.watch.seen_revision) > server_.restored_revision();
}

void ModelClient::deliver(const std::shared_ptr<WatchState>& state) {
  if (state->ended || executor_.crashed()) return;
  if (!reachable()) {
    state->scheduled = true;
    world().after(50ms, [this, state] {
      state->scheduled = false;
      deliver(state);
    });
    return;
  }
  ModelStore& store = server_.store();
  WatchNotice notice;
  notice.revision = store.revision();
  const bool begins = state->next == 0;
  if (begins) {
    // The member may lag.
    const auto lag = unlucky(weather_.slow) ? world().random().below(20) : 0;
    state->next =
        1 + std::max({store.revision() - static_cast<std::int64_t>(lag), store.compact_revision(),
                      server_.restored_revision(), std::int64_t{1}});
  }
  if (has_gone_back(*state)) {
    notice.kind = WatchNotice::Kind::compacted;
    notice.compact_revision = store.revision();
    notice.error = {Errc::compacted, "another cluster answers", ErrorReason::store_replaced};
  } else if (state->next < store.compact_revision()) {
    notice.kind = WatchNotice::Kind::compacted;
    notice.compact_revision = store.compact_revision();
  } else if (begins) {
    notice.kind = WatchNotice::Kind::created;
    notice.revision = state->next - 1;
    schedule(state);
  } else if (unlucky(weather_.watch_fails)) {
    notice.kind = WatchNotice::Kind::failed;
    notice.error = {Errc::unavailable, "the watch broke"};
  } else {
    notice.events = store.events(state->watch, state->next, store.revision());
    state->next = std::max(state->next, store.revision() + 1);
    if (notice.events.empty()) return;
    ++server_.traffic.notices;
  }
  executor_.post([this, state, identity = server_.identity(), notice = std::move(notice)] {
    if (state->ended) return;
    heard_ = identity;
    if (notice.kind == WatchNotice::Kind::compacted || notice.kind == WatchNotice::Kind::failed) {
      state->ended = true;
    }
    Watch& watch = state->watch;
    if (!notice.events.empty()) watch.seen_revision = notice.events.back().kv.mod_revision;
    if (notice.kind == WatchNotice::Kind::failed) {
      broken_watches_.emplace(std::pair(watch.key, watch.seen_revision), identity);
    }
    const auto sink = state->sink;
    sink(notice);
  });
}

}  // namespace conclave::sim
