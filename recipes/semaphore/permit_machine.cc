// The invariant: after each admission, the holders' weights fit the limit and the zone's limit, and
// no two holders have the same slot. Admitter and Batch apply admits() to the state that the
// contender has read. These compares ensure that the store has gained no holder since:
//
// - On arrival: no holder's key is newer than the read, the limit is unchanged, and the queues are
//   empty.
// - From the queue: the same compares of the holders and the limit, and the contender's key at the
//   gate is still the one that it has read.
// - After a release, without another read: those of the queue. Also, each key that the events show
//   as released is absent, and no older waiter is at the gate.
// - In a batch: those of the first waiter, whose transaction contains the batch. Each other waiter
//   is admitted only if its key in the queue is unchanged, and its holder's key is absent.
// - By confirming a reservation, which adds no weight: the holder's key is unchanged.
// - By a takeover, which adds no weight and keeps the slot: the earlier holder's key has the create
//   revision that was read, and the same transaction deletes it.
//
// A contender with a run also compares that run's key. permit_requests.cc builds the transactions.

#include "conclave/semaphore/permit_machine.h"

#include <algorithm>
#include <chrono>
#include <utility>
#include <variant>

#include "conclave/base/check.h"
#include "conclave/semaphore/cache_keeper.h"
#include "conclave/semaphore/failure_counter.h"
#include "conclave/semaphore/own_keys.h"
#include "conclave/semaphore/permit_watches.h"
#include "conclave/semaphore/shortcuts.h"
#include "conclave/session/session_machine.h"
#include "conclave/store/reads.h"

namespace conclave::semaphore {
namespace {

using session::Moment;

constexpr Duration kRetryWhileFull = std::chrono::seconds(1);
constexpr const char* kExpiredWhileWaiting = "the session ran out while waiting";

// One contender for a semaphore. It joins the queue, waits until it is first, admits itself when
// there is room, and holds the permit. An older waiter may admit it earlier, in a batch. It passes
// waiters that have stalled only if it leaves room for them all. README.md lists the classes that
// handle the special cases.
class PermitMachine final : public session::ClaimMachine {
 public:
  explicit PermitMachine(PermitConfig config)
      : ClaimMachine(config.demand.name, config.deadline), config_(std::move(config)) {}
  PermitMachine(const PermitMachine&) = delete;  // the members refer to each other

 private:
  void start(Moment moment) override {
    CONCLAVE_CHECK(phase_ == Phase::idle, "a permit is asked for once");
    if (!moment.session_valid()) return leave({Errc::session_lost, "the session is lost"});
    phase_ = Phase::entering;
    begin_first_attempt(moment.now);
    if (!config_.only_if_free) watches_.begin_wait(moment.now);
    ask(moment.now, quick_entry_.first_request());
  }

  void list_keys(session::KeySet& keys) const override {
    keys.insert({requests_.zone_key(), requests_.gate_key(), requests_.holder_key()});
  }

  // Decides what to do after each response, from the semaphore's state in that response.
  Step next_step(Moment moment, const Reading& seen, bool store_went_back) {
    if (seen.is_queued()) own_keys_.note_queued();
    // A response to a shortcut may not show enough for the steps below.
    if (auto step = quick_entry_.on_response(seen, asked_)) {
      return *std::move(step);
    }
    if (holder_cache_.needs_full_read(seen)) return requests_.look(seen.level);

    // 1. Join the queue.
    if (seen.level == Level::outside) {
      std::optional<Step> shortcut = bypass_.on_arrival(seen, asked_.kind, moment.wall_clock_ms);
      if (shortcut) return *std::move(shortcut);
    }
    if (!seen.is_queued()) {
      if (own_keys_.is_queued()) return why_dequeued(moment, store_went_back);
      return quick_entry_.entry(seen);
    }
    // A request whose response was lost may have left this contender in the other queue.
    const Level level = seen.own_gate != 0 ? Level::gate : Level::zone;
    if (level != seen.level) return requests_.look(level);

    // 2. Wait until no older waiter is left, or until they have stalled and there is room for all.
    if (seen.first) {
      bypass_.note_first();
    } else if (auto step = bypass_.behind_waiters(moment.now, seen)) {
      return *std::move(step);
    }
    const Result<StoredLimit> limit = admitter_.limit_in_force(seen.limit);
    if (!limit) return limit.error();

    // 3. Wait for room, first in the contender's zone if it has one, and then in the semaphore.
    if (level == Level::zone) return pass_zone(moment, seen, *limit);
    return admit_if_room(moment, seen, *limit);
  }

  // A waiter joins the shared queue only when its zone has room, so a full zone blocks no other.
  Step pass_zone(Moment moment, const Reading& seen, const StoredLimit& limit) {
    if (zone_has_room(limit, seen.usage, config_.demand)) return requests_.go_to_gate(seen);
    if (auto request = failures_.count(seen, limit, moment.wall_clock_ms)) return *request;
    return Obstacle{.why = "is full in zone " + config_.demand.zone,
                    .key = requests_.keys().zone_holders(config_.demand.zone),
                    .recheck_at = failures_.next_deadline(moment, seen, limit)};
  }

  Step admit_if_room(Moment moment, const Reading& seen, const StoredLimit& limit) {
    const Demand& demand = config_.demand;
    if (holder_of_id(seen.holders, demand.id) != nullptr) {
      return Error{Errc::would_block, demand.id + " has got a permit of " + demand.name +
                                          " for another process meanwhile"};
    }
    if (auto request = failures_.count(seen, limit, moment.wall_clock_ms)) return *request;
    const Instant recheck_at = failures_.next_deadline(moment, seen, limit);
    if (limit.frozen) return Obstacle{.why = "is frozen", .recheck_at = recheck_at};
    if (!zone_has_room(limit, seen.usage, demand)) return requests_.leave_gate(seen);
    if (admits(limit, seen.usage, demand)) {
      return admitter_.admit(seen, limit, moment.wall_clock_ms);
    }
    release_shortcut_.arm(seen, limit);
    return Obstacle{.why = "is full", .key = requests_.keys().holders, .recheck_at = recheck_at};
  }

  void wait(Instant now, const Reading& seen, const Obstacle& obstacle) {
    if (config_.only_if_free && obstacle.kind != Obstacle::Kind::older_waiter) {
      return leave({Errc::would_block, config_.demand.name + " " + obstacle.why});
    }
    config_.terms->store_full = false;
    if (watches_.has_event_after(seen.revision)) return read(now);
    recheck_at_ = obstacle.recheck_at;
    if (config_.only_if_free) return watches_.watch_ahead(seen, obstacle);
    end_first_attempt();
    watches_.watch_all(now, seen, obstacle, own_keys_.may_appear_at_gate());
    if (std::exchange(reported_key_, obstacle.key) != obstacle.key) {
      const bool far = obstacle.kind != Obstacle::Kind::limit;
      actions_.emplace_back(session::Waiting{obstacle.key, far});
    }
  }

  // 4. Hold the permit until the user releases it, or the holder's key is lost.
  void hold(Moment moment, std::int64_t revision) {
    CONCLAVE_CHECK(underway(), "a permit is granted once, and only during the wait");
    retry_at_ = recheck_at_ = Instant::max();
    forget_holders();
    watches_.note_batch(config_.terms->own.batch);
    own_keys_.note_admitted(revision);
    if (!moment.session_valid()) return leave({Errc::session_lost, kExpiredWhileWaiting});
    phase_ = Phase::holding;
    watches_.begin_hold(moment.now);
    actions_.emplace_back(session::Granted{{config_.terms->own.create_revision}});
  }

  // Holds a permit that another waiter has given us, or one whose response was lost.
  void hold_found(Moment moment, const Holder& own) {
    read_revision_ = std::max(read_revision_, own.create_revision);
    if (own.reserved) return ask(moment.now, admitter_.confirm(own, moment.wall_clock_ms));
    config_.terms->own = own;
    hold(moment, own.create_revision);
  }

  void check_held(Moment moment, const TxnResult& answer) {
    const GetResult* own =
        answer.results.empty() ? nullptr : std::get_if<GetResult>(&answer.results.front());
    if (own == nullptr || is_broken_) return;
    read_revision_ = answer.revision;
    const bool durable = config_.demand.durable;
    const bool deleted = own->kvs.empty() || !own_keys_.is_own_holder(own->kvs.front());
    if (!deleted && own->kvs.front().lease == (durable ? 0 : config_.lease)) {
      if (watches_.has_event_after(answer.revision)) return read(moment.now);
      return watches_.watch_holder(answer.revision);
    }
    // A paused process may see the deletion before its session notices that the lease has expired.
    if (deleted && !durable && !moment.session_valid()) {
      return on_session_lost(session::overdue_renewal_error());
    }
    if (!deleted) own_keys_.remove_holder(RunEnd::unfinished);
    watches_.stop_all();
    if (own_keys_.has_unanswered_write()) own_keys_.remove_all();
    // The stand-in keeps the next waiter out until release() or its expiry.
    is_broken_ = deleted && key_at(answer, 1).version != 0;
    if (is_broken_) {
      const Error error{Errc::not_held, "somebody has taken the permit away"};
      actions_.emplace_back(session::ClaimLost{error});
      return;
    }
    const std::string what = deleted ? "deleted " : "overwritten ";
    end(Phase::ended, session::ClaimLost{{Errc::not_held, "somebody else has " + what + key()}});
  }

  void release() override {
    if (phase_ != Phase::holding) return;
    phase_ = Phase::ended;
    watches_.stop_all();
    if (is_broken_) {
      actions_.emplace_back(session::RemoveKey{.key = stand_in_key(key())});
      return;
    }
    own_keys_.remove_holder(config_.terms->run_end);
    own_keys_.remove_from_queues();
  }

  // The functions below pass responses, events and timers to the steps above, and handle errors.

  void ask(Instant now, Request request) {
    recheck_at_ = Instant::max();
    release_shortcut_.disarm();
    watches_.stop_following();
    send(now, std::exchange(request.txn, {}));
    asked_ = std::move(request);
    if (config_.cache) asked_.session_revision = config_.cache->revision;
  }

  void read(Instant now) {
    ask(now, phase_ == Phase::holding ? requests_.look_at_holder() : requests_.look(asked_.level));
  }

  void on_answer(Moment moment, const Result<TxnResult>& answer) override {
    if (!answer) return on_error(moment.now, answer.error());
    if (phase_ == Phase::holding) return check_held(moment, *answer);
    answered_ = true;
    backoff_.reset();
    if (asked_.is_brief && !answer->succeeded) return read(moment.now);
    const bool went_back = answer->revision < std::exchange(read_revision_, answer->revision);
    if (asked_.kind == Request::Kind::admission && answer->succeeded) {
      return hold(moment, answer->revision);
    }
    Result<Reading> seen = requests_.read(asked_, *answer);
    if (!seen) return leave(seen.error());
    phase_ = Phase::waiting;
    requests_.set_surveying(false);
    failures_.mark_overdue_holders(*seen, moment.now);
    if (seen->own_holder) return hold_found(moment, *seen->own_holder);
    Step step = next_step(moment, *seen, went_back);
    if (auto* request = std::get_if<Request>(&step)) return ask(moment.now, std::move(*request));
    if (auto* obstacle = std::get_if<Obstacle>(&step)) return wait(moment.now, *seen, *obstacle);
    leave(std::get<Error>(std::move(step)));
  }

  void on_error(Instant now, const Error& error) {
    failures_.note_outage();
    const bool is_transient = machine::is_transient(error.code);
    if (phase_ != Phase::holding && !is_transient && !machine::is_store_full(error)) {
      if (!asked_.batch_end.empty()) {
        batch_.note_refusal();
        return read(now);
      }
      // In these transactions not_found can only mean that the lease is gone.
      const bool lease_gone = error.code == Errc::not_found;
      return leave(lease_gone ? Error{Errc::session_lost, error.message} : error);
    }
    own_keys_.note_error(asked_.kind, error);
    if (phase_ == Phase::holding || is_transient) return retry(now, error);
    // The store is full. A contender that is in a queue already keeps its place, and retries.
    if (!own_keys_.is_queued() || config_.only_if_free) return leave(error);
    retry(now, error);
    // The read before each retry succeeds and resets the backoff, so the pause needs a minimum.
    retry_at_ = std::max(retry_at_, now + kRetryWhileFull);
    if (config_.terms->store_full.exchange(true)) return;
    reported_key_.reset();
    actions_.emplace_back(session::Waiting{});
  }

  void on_watch(Moment moment, session::WatchId watch, const WatchNotice& notice) override {
    if (!is_active()) return;
    if (const KeyValue* own = watches_.own_admission_in(watch, notice)) {
      return hold_found(moment, Holder::decode(requests_.keys(), *own).value());
    }
    if (watches_.announces_admission(watch, notice)) {
      retry_at_ = std::min(retry_at_, moment.now + PermitWatches::kAdmissionEventGrace);
      return;
    }
    if (release_shortcut_.is_armed() && watches_.give_up_if_late(watch, notice, read_revision_)) {
      retry_at_ = moment.now + PermitWatches::kLateWatchGrace;
    }
    if (!watches_.on_notice(watch, notice, read_revision_) || pending_) return;
    if (notice.kind == WatchNotice::Kind::failed) return retry(moment.now, notice.error);
    std::optional<Request> admission = release_shortcut_.admit(notice, moment.wall_clock_ms);
    if (admission) return ask(moment.now, *std::move(admission));
    read(moment.now);
  }

  void on_timer(Moment moment) override {
    if (!is_active()) return;
    if (underway() && has_timed_out(moment.now)) {
      const bool is_full = config_.terms->store_full && machine::is_store_full(last_error_);
      return leave(is_full ? last_error_ : timeout_error());
    }
    if (watches_.leave_fast_path_if_due(moment.now)) {
      if (phase_ == Phase::holding) watches_.watch_holder(read_revision_);
      // A waiter opens its watches after its next read, so start a read unless one is coming.
      if (underway() && !pending_ && retry_at_ == Instant::max()) recheck_at_ = moment.now;
    }
    if (pending_) return;
    if (moment.now >= recheck_at_) bypass_.survey_if_near();
    if (moment.now >= std::min(retry_at_, recheck_at_)) read(moment.now);
  }

  Instant timer() const override {
    const Instant claim_timer = ClaimMachine::timer();
    CONCLAVE_CHECK(phase_ != Phase::holding || !own_keys_.is_queued(), "a holder is in no queue");
    CONCLAVE_CHECK(!release_shortcut_.is_armed() || (phase_ == Phase::waiting && !pending_),
                   "only a waiter without a request relies on its last read");
    if (!is_active()) return Instant::max();
    return std::min({claim_timer, watches_.timer(), recheck_at_});
  }

  void on_session_lost(const Error& reason) override {
    const Error error{Errc::session_lost, reason.message, reason.reason};
    // The machine removes no keys here, because the store deletes them when the lease ends.
    if (underway()) return end(Phase::ended, session::Ended{error});
    if (phase_ != Phase::holding || is_broken_) {
      phase_ = Phase::ended;
    } else if (!config_.demand.durable) {
      end(Phase::ended, session::ClaimLost{error});
    }
  }

  Error why_dequeued(Moment moment, bool store_went_back) const {
    if (store_went_back) return session::store_went_back_error();
    if (!moment.session_valid()) return {Errc::session_lost, kExpiredWhileWaiting};
    return {Errc::not_held, "somebody else has deleted our place in " + config_.demand.name};
  }

  void leave(Error error) override {
    // A write in flight may still create a key, so the cleanup waits for that write's response.
    const bool is_writing = pending_ && asked_.kind != Request::Kind::read;
    if (!is_writing) own_keys_.remove_all();
    end(is_writing ? Phase::abandoned : Phase::ended, session::Ended{std::move(error)});
  }

  void settle_abandoned(const Result<TxnResult>& answer) override {
    own_keys_.note_response(asked_.kind, answer);
    own_keys_.remove_all();
  }

  void end(Phase phase, session::ClaimAction report) {
    phase_ = phase;
    forget_holders();
    watches_.stop_all();
    actions_.push_back(std::move(report));
  }

  // A table of holders can be large, and this machine lives as long as its permit.
  void forget_holders() {
    asked_.known_holders.reset();
    release_shortcut_.disarm();
  }

  bool is_active() const { return underway() || phase_ == Phase::holding; }
  const std::string& key() const override { return requests_.holder_key(); }
  bool outlives_session() const override { return config_.demand.durable; }

  PermitConfig config_;
  PermitRequests requests_{config_};
  Batch batch_{config_, requests_};
  Admitter admitter_{config_, requests_, batch_};
  OwnKeys own_keys_{config_, requests_, actions_};
  PermitWatches watches_{config_, requests_, actions_};
  FailureCounter failures_{requests_};
  QueueBypass bypass_{config_, requests_, admitter_};
  QuickEntry quick_entry_{config_, requests_};
  HolderCache holder_cache_{config_, bypass_};
  ReleaseShortcut release_shortcut_{config_, requests_, admitter_};

  Request asked_{};                 // the latest request, without its transaction
  std::int64_t read_revision_ = 0;  // the store's revision in the latest response
  Instant recheck_at_ = Instant::max();
  std::optional<std::string> reported_key_{};  // the key in the latest Waiting report
  bool is_broken_ = false;  // an operator has replaced the holder's key by a stand-in
};

}  // namespace

std::unique_ptr<session::ClaimMachine> make_permit_machine(PermitConfig config) {
  return std::make_unique<PermitMachine>(std::move(config));
}

std::shared_ptr<session::Claim> make_permit(std::shared_ptr<session::SessionCore> session,
                                            PermitConfig config) {
  // The claim keeps the session alive.
  session::SessionCore& core = *session;
  return std::make_shared<session::Claim>(
      std::move(session),
      [&core, config = std::move(config)](LeaseId lease, std::uint64_t nonce) mutable {
        config.lease = lease;
        config.nonce = nonce;
        join_session_cache(core, config);
        return make_permit_machine(config);
      });
}

}  // namespace conclave::semaphore
