#include "conclave/once/once.h"

#include <algorithm>
#include <thread>
#include <utility>

#include "conclave/base/bytes.h"
#include "conclave/base/os/stop.h"
#include "conclave/machine/actions.h"
#include "conclave/once/entries.h"
#include "conclave/once/tick.h"
#include "conclave/session/await.h"
#include "conclave/session/key_part.h"
#include "conclave/session/session_core.h"
#include "conclave/session/session_source.h"
#include "conclave/session/store_calls.h"
#include "conclave/session/wall_clock.h"
#include "conclave/session/write_order.h"
#include "conclave/store/reads.h"

namespace conclave {
namespace {

using once::Keys;
using once::Newest;

// The pause before the next attempt while the store is away, or while the holder of the lock has
// not recorded the beginning of its run yet.
constexpr auto kPause = std::chrono::milliseconds(50);
constexpr Duration kLongestPause = std::chrono::seconds(1);
// How long begin() goes on after its deadline, to learn whether another machine runs the job.
constexpr Duration kLastAsk = std::chrono::seconds(5);
constexpr auto kPauseWhileFull = std::chrono::milliseconds(500);
// The timeout of one attempt to record how a run has ended, or that a machine has asked.
constexpr Duration kFinishTry = std::chrono::seconds(2);

// A cancelled call is not retried, because a retry would only delay the caller's stop.
bool is_outage(Errc code) {
  return machine::is_transient(code) && code != Errc::cancelled;
}

// Whether asking again may have another result while the session lives.
bool is_worth_retrying(Errc code) {
  return is_outage(code) || code == Errc::would_block || code == Errc::not_held ||
         code == Errc::mismatch;
}

once::Ask ask_of(const OnceOptions& options, std::chrono::system_clock::time_point asked_at,
                 const Newest& newest) {
  const auto at = asked_at.time_since_epoch();
  once::Ask ask{
      .at_ms = std::chrono::duration_cast<std::chrono::milliseconds>(at).count(),
      .every_ms =
          std::chrono::floor<std::chrono::milliseconds>(Timeout(options.every).length()).count(),
      .attempts = options.most_attempts()};
  if (newest.run) {
    ask.last_asked_ms = once::last_asked_ms(*newest.run, newest.later, ask.at_ms, ask.every_ms);
  }
  return ask;
}

Result<Newest> read_newest(Store& store, const Keys& keys) {
  Result<GetResult> read = session::read(store, {.key = keys.runs,
                                                 .range_end = prefix_end(keys.runs),
                                                 .limit = 1,
                                                 .sort_order = SortOrder::descending});
  if (!read) return read.error();
  if (read->kvs.empty()) return Newest{};
  KeyValue& stored = read->kvs.front();
  std::optional<JobRun> run = once::decode(stored);
  if (!run) return Error{Errc::refused, "cannot read the run in " + stored.key + ": delete it"};
  const Result<GetResult> asks = session::read(store, {.key = keys.asks(run->number)});
  if (!asks) return asks.error();
  Newest newest{.run = std::move(run), .stored = std::move(stored)};
  if (!asks->kvs.empty()) {
    newest.later =
        session::decode_record<once::LaterAsks>(session::Fields::of(asks->kvs.front().value));
    newest.later_revision = asks->kvs.front().mod_revision;
  }
  return newest;
}

std::string start_key(const Keys& keys, const JobRun& run, const std::string& host) {
  return keys.starts(run.number - run.attempt + 1) + session::encode_part(host);
}

// Hosts may spell one job differently, so a start that is skipped is compared with its own host's
// first start in the tick. If there is none, this one is recorded, provided the store takes that.
bool is_other_job(Store& store, const Keys& keys, const JobRun& run, const once::Ask& ask,
                  const std::string& digest) {
  if (digest.empty()) return false;
  const std::string host = HolderInfo::of_this_process({}).host;
  if (!run.command_digest.empty()) {
    if (run.info.host == host) return run.command_digest != digest;
    if (run.command_digest != digest && once::has_other_period(run, ask.every_ms)) return true;
  }
  const std::string key = start_key(keys, run, host);
  const Result<TxnResult> answer = session::commit(store,
                                                   {.compares = {absent(key)},
                                                    .success = {Put{.key = key, .value = digest}},
                                                    .failure = {Get{.key = key}}},
                                                   kFinishTry);
  if (!answer || answer->succeeded) return false;
  const KeyValue& first = key_at(*answer, 0);
  return first.version != 0 && first.value != digest;
}

// The answer to a machine that begins no run. Records that it has asked, if the store takes that:
// the answer holds either way.
TickAnswer not_here(Store& store, const Keys& keys, Newest newest, const once::Ask& ask,
                    TickState state, const std::string& digest) {
  TickAnswer answer{.state = state, .newest = std::move(newest.run)};
  if (!answer.newest) return answer;
  answer.is_other_job =
      state != TickState::left_out && is_other_job(store, keys, *answer.newest, ask, digest);
  const once::LaterAsks later = once::with_ask(newest.later, *answer.newest, ask, state);
  answer.newest->left_out = later.left_out;
  answer.newest->left_out_ms = later.tick_ms;
  if (once::has_other_period(*answer.newest, ask.every_ms)) {
    // This is a key of its own, because each run begins with a new `asks` key.
    const once::SkippedStart start{HolderInfo::of_this_process({}), ask.every_ms,
                                   answer.newest->every_ms, answer.newest->number};
    const Put put{.key = keys.skipped + std::to_string(ask.every_ms), .value = once::encode(start)};
    static_cast<void>(session::commit(store, {.success = {put}}, kFinishTry));
  }
  if (later == newest.later) return answer;
  const std::string key = keys.asks(answer.newest->number);
  Txn txn;
  txn.compares.push_back(modified_at(key, newest.later_revision));
  txn.success.emplace_back(Put{.key = key, .value = session::encode_record(later)});
  const Result<TxnResult> written = session::commit(store, std::move(txn), kFinishTry);
  answer.first_to_notice =
      later.left_out > newest.later.left_out && (!written || written->succeeded);
  return answer;
}

// Finds out whether a run that has not ended still has its lock.
Result<void> look_for_death(Store& store, JobRun& run, LeaseId& holder_lease) {
  if (run.state != JobRun::State::running) return {};
  const Result<GetResult> lock = session::read(store, {.key = run.lock.key()});
  if (!lock) return lock.error();
  const bool held =
      !lock->kvs.empty() && lock->kvs.front().create_revision == run.lock.fence().revision;
  if (!held) run.state = JobRun::State::died;
  if (held) holder_lease = lock->kvs.front().lease;
  return {};
}

// The newest run, which has the state `died` if it has lost its lock.
Result<Newest> read_newest_state(Store& store, const Keys& keys) {
  Result<Newest> read = read_newest(store, keys);
  if (!read || !read->run) return read;
  const Result<void> looked = look_for_death(store, *read->run, read->holder_lease);
  if (!looked) return looked.error();
  if (read->run->state != JobRun::State::died) return read;
  // The run may have recorded its end, and released the lock, between the two reads.
  Result<Newest> again = read_newest(store, keys);
  return again && again->stored.mod_revision == read->stored.mod_revision ? read : again;
}

Result<once::LeaseReading> read_lease(Store& store, LeaseId lease, const std::stop_token& stop) {
  const Instant sent_at = store.executor().now();
  const auto info = session::await_call<LeaseInfo>(store, {sent_at + kLastAsk, stop},
                                                   &Store::lease_info, lease, /*with_keys=*/false);
  if (!info) return info.error();
  return once::LeaseReading{sent_at, store.executor().now(), info->remaining, info->granted};
}

// Renews our own lease, because that answer has the term, and comes only from a Raft leader that
// has taken over the leases.
Result<std::uint64_t> read_raft_term(session::SessionCore& own, const std::stop_token& stop) {
  const WaitLimit limit{own.executor().now() + kLastAsk, stop};
  const auto renewal = session::await_call<Renewal>(own.store(), limit, &Store::renew, own.lease());
  if (renewal) return renewal->header.raft_term;
  const Error& error = renewal.error();
  if (error.code != Errc::not_found) return error;
  return Error{Errc::session_lost, error.message, ErrorReason::lease_gone};
}

}  // namespace

// What one call of begin() remembers between its attempts.
struct Once::Call {
  std::chrono::system_clock::time_point asked_at{};
  // The create revision of the newest run's key at the first read; 0: there was no run.
  std::optional<std::int64_t> first_run{};
  LeaseId read_lease = 0;  // the lease of that run's lock, which changes if the lock is broken
  std::optional<once::LeaseReading> first_reading{};
  std::uint64_t raft_term = 0;  // just before that reading
};

ActiveRun::ActiveRun(Store& store, Lock lock, JobRun run, KeyValue stored)
    : store_(&store),
      lock_(std::move(lock)),
      run_(std::move(run)),
      stored_(std::move(stored)),
      began_(store.executor().now()),
      results_(std::make_shared<session::WriteOrder>(stored_.create_revision)) {}

Result<void> ActiveRun::finish(int status, Timeout timeout) {
  const Executor& executor = store_->executor();
  const Instant deadline = timeout.deadline_from(executor.now());
  if (run_.state == JobRun::State::running) {
    run_.duration = std::chrono::duration_cast<std::chrono::milliseconds>(executor.now() - began_);
  }
  run_.state = status == 0 ? JobRun::State::succeeded : JobRun::State::failed;
  run_.status = status;
  // The transaction omits the lock's guard, because the result is valid even if the lock was lost
  // meanwhile. The store may receive the transaction twice.
  Txn txn;
  txn.compares.push_back(created_at(stored_.key, stored_.create_revision));
  txn.success.emplace_back(Put{.key = stored_.key, .value = once::encode(run_)});
  for (;;) {
    const Duration left = std::max(deadline - executor.now(), Duration(kPause));
    const Result<TxnResult> answer =
        results_->commit(*store_, txn, stored_.key, std::min(left, kFinishTry));
    if (answer) {
      // Should this fail, the session goes on removing the lock.
      static_cast<void>(lock_.release(left));
      if (answer->succeeded) return {};
      return Error{Errc::not_found, "somebody has deleted the record of the run, " + stored_.key};
    }
    const bool full = machine::is_store_full(answer.error());
    const auto pause = full ? kPauseWhileFull : kPause;
    if (!(full || is_outage(answer.error().code)) || executor.now() + pause >= deadline) {
      return answer.error();
    }
    std::this_thread::sleep_for(pause);
  }
}

Once::Once(Session& session, std::string name, OnceOptions options)
    : session_(session.core()),
      is_session_lasting_(session.source()->is_lasting()),
      name_(std::move(name)),
      options_(std::move(options)),
      mutex_(Mutex::of_recipe(session, Keys(name_).lock, {.label = options_.label})) {}

Result<void> Once::check(const std::string& name, const OnceOptions& options) {
  if (Result<void> good = session::check_part("name", name); !good) return good;
  if (options.every < std::chrono::seconds(1)) {
    return Error{Errc::invalid_argument, "every must be at least 1 s"};
  }
  if (options.most_attempts() < 1) {
    return Error{Errc::invalid_argument, "attempts must be at least 1"};
  }
  return {};
}

Result<TickAnswer> Once::begin(const AcquireOptions& wait) {
  if (Result<void> good = check(name_, options_); !good) return good.error();
  if (is_session_lasting_) {
    return Error{Errc::invalid_argument, "session must not be a lasting one"};
  }
  const Executor& executor = session_->executor();
  const Instant began = executor.now();
  Call call{.asked_at = options_.asked_at.value_or(std::chrono::system_clock::now())};
  for (;;) {
    if (wait.stop.stop_requested()) {
      return Error{Errc::cancelled, "the wait for " + name_ + " was cancelled"};
    }
    const bool is_over = wait.deadline && executor.now() >= *wait.deadline;
    Result<TickAnswer> answer = ask(call, wait, is_over);
    if (answer || !is_worth_retrying(answer.error().code)) return answer;
    const Error& error = answer.error();
    if (is_over && error.code != Errc::would_block) return answer;
    if (!session_->valid()) return Error{Errc::session_lost, error.message};
    // A store that returns starts all leases anew, which would look like a renewal.
    const bool has_only_waited = error.code == Errc::timed_out && options_.standby;
    if (is_outage(error.code) && !has_only_waited) call.first_reading.reset();
    // A holder with a long TTL renews rarely, so the pauses grow.
    const Duration pause =
        std::clamp<Duration>((executor.now() - began) / 8, kPause, kLongestPause);
    if (is_over && executor.now() + pause >= std::max(*wait.deadline, began) + kLastAsk) {
      return Error{Errc::would_block,
                   "the wait timed out before the host that holds the job " + name_ +
                       " showed that it is alive, so the job may not get done; wait longer"};
    }
    sleep_for(pause, wait.stop);
  }
}

// Fails with would_block while it is unknown whether another machine runs the job.
Result<TickAnswer> Once::ask(Call& call, const AcquireOptions& wait, bool is_over) {
  Store& store = session_->store();
  Result<Newest> newest = [&] {
    const session::ScopedCallLimit limit(is_over ? std::nullopt : wait.deadline, wait.stop);
    return read_newest_state(store, Keys(name_));
  }();
  if (!newest) return newest.error();
  if (!call.first_run) call.first_run = newest->stored.create_revision;
  const once::Ask asked = ask_of(options_, call.asked_at, *newest);
  const TickState state = once::decide(newest->run, asked).state;
  const bool waits = options_.standby && !is_over;
  const bool runs_elsewhere = state == TickState::under_way || state == TickState::left_out;
  if (runs_elsewhere) {
    // A standby reads the lease too, so that it has a reading to compare with at its deadline.
    const Result<bool> is_alive = is_holder_alive(call, *newest, wait.stop);
    if (!is_alive) return is_alive.error();
    if (!*is_alive && !waits) {
      return Error{Errc::would_block, "the host that holds the job " + name_ + " may be dead"};
    }
  }
  if (state != TickState::due && !(waits && runs_elsewhere)) {
    return not_here(store, Keys(name_), *std::move(newest), asked, state, options_.command_digest);
  }
  // would_block: another machine has found the tick due, and is about to begin, or has died.
  Result<Lock> lock = waits ? mutex_.acquire(wait) : mutex_.try_acquire();
  if (!lock) return lock.error();
  return begin_under(call, *std::move(lock), wait.stop);
}

// Returns false as long as the holder has done nothing since the call began.
Result<bool> Once::is_holder_alive(Call& call, const Newest& newest, const std::stop_token& stop) {
  const LeaseId lease = newest.holder_lease;
  if (newest.stored.create_revision != call.first_run || lease == session_->lease()) return true;
  if (std::exchange(call.read_lease, lease) != lease) call.first_reading.reset();
  if (!call.first_reading) {
    const Result<std::uint64_t> term = read_raft_term(*session_, stop);
    if (!term) return term.error();
    call.raft_term = *term;
  }
  const Result<once::LeaseReading> reading = read_lease(session_->store(), lease, stop);
  if (!reading) return reading.error();
  if (!call.first_reading) {
    call.first_reading = *reading;
    return false;
  }
  if (!once::was_renewed(*call.first_reading, *reading)) return false;
  // A new Raft leader of etcd starts all leases anew, which looks like a renewal.
  const Result<std::uint64_t> term = read_raft_term(*session_, stop);
  if (!term) return term.error();
  if (*term != call.raft_term) call.first_reading.reset();
  return *term == call.raft_term;
}

Result<TickAnswer> Once::begin_under(const Call& call, Lock lock, const std::stop_token& stop) {
  for (bool was_full = false;;) {
    Result<Newest> newest = read_newest(session_->store(), Keys(name_));
    Result<TickAnswer> answer =
        newest ? begin_after(call, *std::move(newest), lock) : Result<TickAnswer>(newest.error());
    // The record may be the write that has filled the store, and be there all the same.
    if (!answer && machine::is_store_full(answer.error()) && !std::exchange(was_full, true))
      continue;
    if (answer || !is_worth_retrying(answer.error().code) || !lock.valid() ||
        stop.stop_requested()) {
      return answer;
    }
    std::this_thread::sleep_for(kPause);
  }
}

Result<TickAnswer> Once::begin_after(const Call& call, once::Newest newest, Lock& lock) {
  Store& store = session_->store();
  std::int64_t number = 1;
  if (std::optional<JobRun>& last = newest.run) {
    if (last->lock.fence() == lock.fence()) {
      // Our earlier request recorded the start of this run, but its response was lost.
      return TickAnswer{.run = ActiveRun(store, std::move(lock), *last, std::move(newest.stored))};
    }
    // Nobody but the holder of the lock can be running the job.
    if (last->state == JobRun::State::running) last->state = JobRun::State::died;
    number = last->number + 1;
  }
  const Keys keys(name_);
  const once::Ask asked = ask_of(options_, call.asked_at, newest);
  const once::Decision decision = once::decide(newest.run, asked);
  if (decision.state != TickState::due) {
    return not_here(store, keys, std::move(newest), asked, decision.state, options_.command_digest);
  }
  // A retry that was asked for by hand may have a corrected command, but a standby's may not.
  if (decision.attempt > 1 && options_.standby &&
      is_other_job(store, keys, newest.run.value(), asked, options_.command_digest)) {
    return TickAnswer{
        .state = TickState::given_up, .newest = std::move(newest.run), .is_other_job = true};
  }
  JobRun run{
      .number = number,
      .tick_ms = decision.tick_ms,
      .regular_ms = decision.regular_ms,
      .attempt = decision.attempt,
      .info = HolderInfo::of_this_process(options_.label),
      .lock = lock.guard(),
      .every_ms = std::chrono::duration_cast<std::chrono::milliseconds>(options_.every).count(),
      .command_digest = options_.command_digest};
  KeyValue stored{.key = keys.run(number), .value = once::encode(run)};
  GuardedTxn txn = lock.txn();
  txn.when(absent(stored.key)).then(Put{.key = stored.key, .value = stored.value});
  // The previous run has lost its lock, but may still record its result concurrently.
  if (newest.run) txn.when(modified_at(newest.stored.key, newest.stored.mod_revision));
  // Always, since a user may have deleted the runs, whose numbers then begin again.
  const std::int64_t last_ms = std::max(asked.at_ms, run.attempt > 1 ? newest.later.last_ms : 0);
  txn.then(
      Put{.key = keys.asks(number), .value = session::encode_record(once::LaterAsks{last_ms})});
  if (run.attempt == 1) txn.then(Delete{.key = keys.starts(0), .range_end = keys.starts(number)});
  if (!run.command_digest.empty())
    txn.then(Put{.key = start_key(keys, run, run.info.host), .value = run.command_digest});
  if (number > once::kKeptRuns) {
    const std::int64_t oldest = number - once::kKeptRuns + 1;
    txn.then(Delete{.key = keys.run(0), .range_end = keys.run(oldest)});
    txn.then(Delete{.key = keys.asks(0), .range_end = keys.asks(oldest)});
  }
  const Result<TxnResult> begun = txn.commit();
  if (!begun) return begun.error();
  stored.create_revision = begun->revision;
  return TickAnswer{.run = ActiveRun(store, std::move(lock), std::move(run), std::move(stored))};
}

Result<void> Once::retire(Store& store, const std::string& name) {
  if (Result<void> good = session::check_part("name", name); !good) return good;
  const Keys keys(name);
  Compare is_idle = absent(keys.lock + "/");
  is_idle.range_end = prefix_end(is_idle.key);
  const Result<TxnResult> answer = session::commit(
      store, {.compares = {is_idle},
              .success = {Delete{.key = keys.root, .range_end = prefix_end(keys.root)}}});
  if (!answer) return answer.error();
  if (!answer->succeeded) return Error{Errc::refused, "the job " + name + " is running"};
  if (std::get<DeleteResult>(answer->results.at(0)).deleted > 0) return {};
  return Error{Errc::not_found, "there is no job " + name};
}

Result<JobList> Once::list(Store& store, const std::string& name) {
  std::string prefix(roots::kJobs);
  if (!name.empty()) {
    if (Result<void> good = session::check_part("name", name); !good) return good.error();
    prefix = Keys(name).root;
  }
  const Result<GetResult> read = session::read(store, read_prefix(prefix));
  if (!read) return read.error();
  return once::job_list(*read, session::wall_clock_ms());
}

}  // namespace conclave
