#include "conclave/session/turn/key_break.h"

#include <algorithm>
#include <chrono>
#include <utility>
#include <variant>

#include "conclave/base/digest.h"
#include "conclave/base/os/random_seed.h"
#include "conclave/base/os/stop.h"
#include "conclave/base/text/numbers.h"
#include "conclave/machine/actions.h"
#include "conclave/session/await.h"
#include "conclave/session/fields.h"
#include "conclave/session/key_roots.h"
#include "conclave/session/store_calls.h"
#include "conclave/session/turn/turn.h"

namespace conclave::session {
namespace {

using std::chrono::seconds;

// A forced removal (break) moves the key to a new lease twice: the holder may renew before the
// first move.
constexpr std::uint32_t kMoves = 2;
// The move count for a leader that does not watch for a forced removal (a break). The leader's key
// moves only once, to a lease with a whole TTL.
constexpr std::uint32_t kMoveForWholeTtl = 3;
// No session has a longer TTL, so a longer lease means that the election is paused.
constexpr Duration kSessionMax = std::chrono::hours(24 * 365 * 5);

std::string_view last_part(std::string_view key) {
  return key.substr(key.rfind('/') + 1);
}

std::uint32_t tag_of(std::string_view key) {
  return static_cast<std::uint32_t>(fnv1a(last_part(key)));
}

// Returns how often a forced removal (a break) has moved the leader's key to a new lease.
std::uint32_t moves_of_leader(std::string_view key, LeaseId lease) {
  const std::uint32_t moves = static_cast<std::uint32_t>(lease) - tag_of(key);
  return lease != 0 && moves <= kMoveForWholeTtl ? moves : 0;
}

LeaseId lease_in_name(std::string_view key) {
  return static_cast<LeaseId>(leading_integer<std::uint64_t>(last_part(key), 16));
}

bool is_leader(const Contender& holder) {
  return !holder.key.starts_with(roots::kSemaphores) && !is_lock_contender(holder);
}

// Whether the leader watches for its forced removal (a break). After the election was paused, the
// leader's key may be on another session's lease.
bool looks_out_for_break(const Contender& leader) {
  const std::string_view key = leader.key;
  const auto nonce = leading_integer<std::uint64_t>(key.substr(key.rfind('-') + 1), 16);
  return leader.ours && nonce == candidate_nonce(nonce) && leader.lease == lease_in_name(key);
}

BreakWrite move_of(const Contender& holder, std::string value, Duration left) {
  return {{.compares = {modified_at(holder.key, holder.mod_revision)},
           .success = {Put{holder.key, std::move(value)}}},
          std::chrono::floor<seconds>(left) + seconds(1)};
}

std::optional<BreakWrite> next_move_of_leader(const Contender& leader, const LeaseInfo& session,
                                              std::uint64_t random) {
  const std::uint32_t moves = moves_of_leader(leader.key, leader.lease);
  if (moves >= kMoves) return std::nullopt;
  const bool is_told = moves > 0 || looks_out_for_break(leader);
  BreakWrite write = move_of(leader, leader.value, is_told ? session.remaining : session.granted);
  const std::uint32_t tag = tag_of(leader.key) + (is_told ? moves + 1 : kMoveForWholeTtl);
  write.lease = static_cast<LeaseId>((((random >> 33) | 1) << 32) | tag);
  write.ends_session = !is_told;
  return write;
}

// If we lack the permission to revoke, the leader learns of the break only when its key is gone.
void end_session(Store& store, LeaseId id, Instant deadline) {
  const auto session = await_call<LeaseInfo>(store, {deadline}, &Store::lease_info, id, true);
  if (session && may_end_session(*session))
    static_cast<void>(await_call<void>(store, {deadline}, &Store::revoke, id));
}

Error of_move(Error error) {
  if (!machine::is_store_full(error)) return error;
  return {Errc::refused, "the store is full, so only --force can take this hold away"};
}

}  // namespace

bool is_broken_leader(const KeyValue& kv) {
  return moves_of_leader(kv.key, kv.lease) > 0;
}

bool is_lock_contender(const Contender& one) {
  const auto kind = kind_of_key(one.key.substr(0, one.key.rfind('/') + 1), one.key);
  return kind ? *kind == TurnKind::lock : one.value.empty() || is_broken(one.value);
}

LeaseId session_lease_of(const Contender& holder) {
  if (is_leader(holder)) {
    const std::uint32_t moves = moves_of_leader(holder.key, holder.lease);
    return moves > 0 && moves <= kMoves ? lease_in_name(holder.key) : holder.lease;
  }
  return Fields::of(holder.value).number("broken_lease", holder.lease).value_or(holder.lease);
}

std::optional<BreakWrite> next_break_write(const Contender& holder, const LeaseInfo& session,
                                           std::uint64_t random) {
  BreakWrite deletion{{.compares = {modified_at(holder.key, holder.mod_revision)},
                       .success = {Delete{holder.key}}}};
  if (session.remaining < Duration(0)) return deletion;
  if (is_leader(holder)) return next_move_of_leader(holder, session, random);
  Fields fields = Fields::of(holder.value);
  if (fields.has("detached_ttl_s")) return deletion;
  if (fields.bounded_number("broken_moves") >= kMoves) return std::nullopt;
  fields.set("broken_lease", session_lease_of(holder));
  fields.set("broken_moves", fields.bounded_number("broken_moves") + 1);
  return move_of(holder, fields.encode(), session.remaining);
}

bool may_end_session(const LeaseInfo& session) {
  return std::ranges::all_of(session.keys, [](const std::string& key) {
    return key.starts_with(roots::kElections) || key.starts_with(roots::kServices);
  });
}

Result<bool> write_break(Store& store, const Contender& holder, bool force, const Txn& with) {
  const Instant deadline = store.executor().now() + seconds(10);
  const LeaseId id = session_lease_of(holder);
  Result<LeaseInfo> session = LeaseInfo{.remaining = Duration(-1), .granted = {}, .keys = {}};
  if (!force && id != 0)
    session = await_call<LeaseInfo>(store, {deadline}, &Store::lease_info, id, false);
  if (!session) return session.error();
  if (is_leader(holder) && session->remaining > kSessionMax) {
    return Error{Errc::refused,
                 "the election is paused, so its leader would not be demoted: resume it first, or "
                 "add --force"};
  }
  std::optional<BreakWrite> write = next_break_write(holder, *session, random_seed());
  if (!write) return false;
  if (const std::optional<Duration> ttl = write->ttl) {
    const auto granted = await_call<Grant>(store, {deadline}, &Store::grant, *ttl, write->lease);
    if (!granted) return of_move(granted.error());
    std::get<Put>(write->txn.success.front()).lease = granted->id;
  }
  write->txn.compares.append_range(with.compares);
  write->txn.success.append_range(with.success);
  const Result<TxnResult> response = commit(store, write->txn);  // not_found: the new lease ran out
  if (!response && response.error().code != Errc::not_found)
    return write->ttl ? of_move(response.error()) : response.error();
  if (response && response->succeeded && write->ends_session) end_session(store, id, deadline);
  return true;
}

Result<void> await_break(Store& store, const BreakOptions& options,
                         const std::function<Result<bool>()>& advance) {
  constexpr Duration kLongestPause = std::chrono::milliseconds(500);
  constexpr const char* kGoesOn = "the break goes on, but the holder may still run";
  Executor& executor = store.executor();
  bool has_begun = false;
  bool has_told = !options.on_wait;
  for (Duration pause = kLongestPause / 32;; pause = std::min(2 * pause, kLongestPause)) {
    const Result<bool> gone = advance();
    if (gone && *gone) return {};
    const bool waits_for_store = has_begun && !executor.shutdown_token().stop_requested();
    if (!gone && !(waits_for_store && machine::is_transient(gone.error().code)))
      return gone.error();
    has_begun = true;
    if (options.deadline && executor.now() >= *options.deadline)
      return Error{Errc::would_block, std::string("timed out: ") + kGoesOn};
    if (pause == kLongestPause && !std::exchange(has_told, true)) options.on_wait();
    if (!sleep_for(pause, options.stop)) return Error{Errc::cancelled, kGoesOn};
  }
}

Result<bool> advance_break(Store& store, const std::string& name, Fence fence, bool force) {
  for (;;) {
    const Result<QueueState> queue = read_queue_state(store, name);
    if (!queue) return queue.error();
    const auto holder = std::ranges::find(queue->contenders, fence, &Contender::fence);
    if (holder == queue->contenders.end() || !holder->holds) return true;
    const Result<bool> step = write_break(store, *holder, force);
    if (!step) return step.error();
    if (!*step) return false;
  }
}

Result<void> break_holder(Store& store, const std::string& name, Fence fence,
                          const BreakOptions& options) {
  const Result<QueueState> queue = read_queue_state(store, name);
  if (!queue) return queue.error();
  const auto holder = std::ranges::find(queue->contenders, fence, &Contender::fence);
  if (holder == queue->contenders.end() || !holder->holds)
    return Error{Errc::not_held, "that holder of " + name + " has gone"};
  return await_break(store, options,
                     [&] { return advance_break(store, name, fence, options.force); });
}

}  // namespace conclave::session
