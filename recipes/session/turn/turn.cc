#include "conclave/session/turn/turn.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "conclave/session/await.h"
#include "conclave/session/key_part.h"
#include "conclave/session/key_roots.h"
#include "conclave/session/own_hold.h"
#include "conclave/session/store_calls.h"
#include "conclave/session/turn/claim_wait.h"
#include "conclave/session/turn/key_break.h"
#include "conclave/session/turn/queue_place.h"
#include "conclave/session/turn/turn_key.h"

namespace conclave::session {
namespace {

// Finds the first lock in `names` that we still wait for, and returns our position in its queue.
Result<QueuePlace> read_waiting_place(const Claim& turn, const std::vector<std::string>& names,
                                      int last_position) {
  Result<QueuePlace> place = QueuePlace();
  for (const std::string& name : names) {
    place = read_place(turn.store(), name, sibling_key(name, turn.key()), last_position);
    if (!place) break;
    if (names.size() > 1) place->status.name = name;
    if (!place->holds) break;
  }
  return place;
}

Result<std::shared_ptr<Claim>> wait_on_session(const std::shared_ptr<SessionCore>& session,
                                               TurnConfig config, const AcquireOptions& options) {
  if (options.stop.stop_requested()) {
    return Error{Errc::cancelled, "the wait for " + config.name + " was cancelled"};
  }
  if (options.deadline) config.deadline = *options.deadline;
  const std::vector<std::string> names =
      options.on_wait ? config.names() : std::vector<std::string>();
  const std::shared_ptr<Claim> turn = make_turn(session, std::move(config));
  ClaimWait wait{.stop = options.stop,
                 .deadline = options.deadline,
                 .status_interval = options.status_interval};
  QueuePlace place;
  Duration read_after{};
  if (options.on_wait) {
    wait.on_status = [&](Duration waited, bool stale) -> std::int64_t {
      using std::chrono::duration_cast;
      if (stale) {
        const ScopedCallLimit limit(options.deadline, options.stop);
        Result<QueuePlace> read = read_waiting_place(*turn, names, place.status.position);
        if (!read) return 0;
        place = *std::move(read);
        read_after = waited;
      }
      WaitStatus status = place.status;
      status.waited = duration_cast<std::chrono::milliseconds>(waited);
      if (status.holder && status.holder->age) {
        *status.holder->age += duration_cast<std::chrono::milliseconds>(waited - read_after);
      }
      // Call on_wait only if somebody is still ahead of us. The read may show us as the holder
      // before the acquisition has completed.
      if (status.position > 1 && !place.holds) options.on_wait(status);
      return place.keys;
    };
  }
  const Result<void> result = wait_for(turn, wait);
  if (!result) return result.error();
  return turn;
}

Result<void> check_user_names(const TurnConfig& config) {
  if (config.is_of_recipe) return {};
  for (const std::string& name : config.names()) {
    if (Result<void> good = roots::check_unreserved(name); !good) return good;
  }
  return {};
}

// Copies the wait's deadline into `config`. If the deadline has passed, the lock is tried once.
void apply_deadline(Instant now, TurnConfig& config, AsyncOptions& options) {
  if (options.deadline.value_or(Instant::max()) <= now) {
    config.only_if_free = true;
    options.deadline = now + kTryTimeout;
  }
  config.deadline = options.deadline.value_or(Instant::max());
}

void async_wait_on_session(const std::shared_ptr<SessionCore>& session, TurnConfig config,
                           AsyncOptions options, Handler<std::shared_ptr<Claim>> done) {
  const std::shared_ptr<Claim> turn = make_turn(session, std::move(config));
  async_wait_for(turn, std::move(options),
                 [turn, done = std::move(done)](const Result<void>& granted) {
                   if (!granted) return done(granted.error());
                   done(turn);
                 });
}

}  // namespace

// Only an election that is used for failover has "m/" keys (failover/KEYS.md).
constexpr ElectionCheck kFailoverCheck{
    [](const std::string& name) {
      const std::string records = std::string(roots::kElections) + encode_part(name) + "/m/";
      return Get{.key = records, .range_end = prefix_end(records), .limit = 1};
    },
    " is an election with hooks, and a lock in its queue would block a failover; give the lock "
    "another name"};

TurnConfig lock_config(const std::vector<std::string>& names, const std::string& label,
                       bool shared) {
  TurnConfig config;
  if (!names.empty()) {
    config.name = names.front();
    config.also.assign(names.begin() + 1, names.end());
  }
  config.shared = shared;
  HolderInfo info = HolderInfo::of_this_process(label);
  info.shared = shared;
  if (!config.also.empty()) info.names = config.names();
  config.value = info.encode();
  return config;
}

std::shared_ptr<Claim> make_turn(std::shared_ptr<SessionCore> session, TurnConfig config) {
  const bool reuses_keys = config.is_lock() && !config.needs_new_key;
  if (config.is_lock()) config.election_check = &kFailoverCheck;
  // The Claim calls this lambda only once, so the lambda may move from `config`.
  auto make_machine = [config = std::move(config)](LeaseId lease, std::uint64_t nonce) mutable {
    config.lease = lease;
    config.nonce = config.is_lock() ? nonce : candidate_nonce(nonce);
    return std::make_unique<TurnMachine>(std::move(config));
  };
  auto turn = std::make_shared<Claim>(std::move(session), std::move(make_machine), reuses_keys);
  turn->allow_last_commit();
  return turn;
}

Result<std::shared_ptr<Claim>> wait_for_turn(const std::shared_ptr<SessionSource>& source,
                                             TurnConfig config, const AcquireOptions& options) {
  if (const Result<void> good = check_user_names(config); !good) return good.error();
  const auto acquire = [&](const AcquireOptions& wait) {
    return source->acquire({wait.stop, wait.deadline, in_pause_for(config.only_if_free)},
                           [&](const std::shared_ptr<SessionCore>& session) {
                             // Copy `config` if acquire() may call us again on a new session.
                             return wait_on_session(
                                 session, source->is_lasting() ? config : std::move(config), wait);
                           });
  };
  // In a forked child, a thread that exists only in the parent may be using the list of holds.
  if (options.deadline || !source->executor().runs_here()) return acquire(options);
  const std::vector<Guard> own = thread_holds_of(config.names());
  if (own.empty()) return acquire(options);
  // Comparing names is not enough: readers share a name, and other stores or namespaces may use it.
  const auto refusal_of = [&own](const WaitStatus& status) -> std::optional<Error> {
    const auto is_ahead = [&status](const Guard& held) {
      return status.holder && status.holder->key == held.key() &&
             status.holder->fence == held.fence();
    };
    const auto found = std::ranges::find_if(own, is_ahead);
    if (found == own.end()) return std::nullopt;
    return own_lock_error(found->key().substr(0, found->key().rfind('/')));
  };
  return acquire_unless_own(options, refusal_of, acquire);
}

Result<std::shared_ptr<Claim>> try_turn(const std::shared_ptr<SessionSource>& source,
                                        TurnConfig config) {
  config.only_if_free = true;
  AcquireOptions options;
  options.deadline = source->executor().now() + kTryTimeout;
  return wait_for_turn(source, std::move(config), options);
}

void async_wait_for_turn(const std::shared_ptr<SessionSource>& source, TurnConfig config,
                         AsyncOptions options, Handler<std::shared_ptr<Claim>> done) {
  Executor& executor = source->executor();
  if (const Result<void> good = check_user_names(config); !good)
    return post_result(executor, std::move(done), good.error());
  apply_deadline(executor.now(), config, options);
  const SessionWait limits{options.stop, options.deadline, in_pause_for(config.only_if_free)};
  auto attempt = [config = std::move(config), options](const std::shared_ptr<SessionCore>& session,
                                                       Handler<std::shared_ptr<Claim>> ended) {
    async_wait_on_session(session, config, options, std::move(ended));
  };
  source->async_acquire(limits, std::move(attempt), std::move(done));
}

void async_wait_for_turn(const std::shared_ptr<SessionCore>& session, TurnConfig config,
                         AsyncOptions options, Handler<std::shared_ptr<Claim>> done) {
  apply_deadline(session->executor().now(), config, options);
  async_wait_on_session(session, std::move(config), std::move(options), std::move(done));
}

Result<QueueState> read_queue_state(Store& store, const std::string& name, Duration timeout) {
  const Result<GetResult> read =
      session::read(store, read_queue(name, SortOrder::ascending, 0), timeout);
  if (!read) return read.error();
  return queue_state(name, *read);
}

}  // namespace conclave::session
