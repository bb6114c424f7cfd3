#include "conclave/session/turn/key_break.h"

#include <algorithm>
#include <chrono>
#include <utility>
#include <variant>

#include "conclave/machine/actions.h"
#include "conclave/session/await.h"
#include "conclave/session/fields.h"
#include "conclave/session/store_calls.h"
#include "conclave/session/turn/turn.h"

namespace conclave::session {

bool is_lock_contender(const Contender& one) {
  const auto kind = kind_of_key(one.key.substr(0, one.key.rfind('/') + 1), one.key);
  return kind ? *kind == TurnKind::lock : one.value.empty() || is_broken(one.value);
}

LeaseId session_lease_of(const Contender& holder) {
  return Fields::of(holder.value).number("broken_lease", holder.lease).value_or(holder.lease);
}

std::optional<BreakWrite> next_break_write(const Contender& holder, Duration left) {
  Fields fields = Fields::of(holder.value);
  const Compare unchanged = modified_at(holder.key, holder.mod_revision);
  if (left < Duration(0) || fields.has("detached_ttl_s") || !is_lock_contender(holder)) {
    return BreakWrite{{.compares = {unchanged}, .success = {Delete{holder.key}}}};
  }
  // The holder may renew its lease just before the first move, so a second one corrects the time.
  if (fields.bounded_number("broken_moves") >= 2) return std::nullopt;
  fields.set("broken_lease", session_lease_of(holder));
  fields.set("broken_moves", fields.bounded_number("broken_moves") + 1);
  return BreakWrite{{.compares = {unchanged}, .success = {Put{holder.key, fields.encode()}}},
                    std::chrono::floor<std::chrono::seconds>(left) + std::chrono::seconds(1)};
}

Result<bool> advance_break(Store& store, const std::string& name, Fence fence) {
  for (;;) {
    const Result<QueueState> queue = read_queue_state(store, name);
    if (!queue) return queue.error();
    const auto holder = std::ranges::find(queue->contenders, fence, &Contender::fence);
    if (holder == queue->contenders.end() || !holder->holds) return true;
    const Instant deadline = store.executor().now() + std::chrono::seconds(10);
    const LeaseId id = session_lease_of(*holder);
    const auto lease = await_call<LeaseInfo>(store, deadline, &Store::lease_info, id, false);
    if (!lease) return lease.error();
    std::optional<BreakWrite> write = next_break_write(*holder, lease->remaining);
    if (!write) return false;
    if (const std::optional<Duration> ttl = write->ttl) {
      const auto granted = await_call<Grant>(store, deadline, &Store::grant, *ttl, LeaseId{0});
      if (!granted && machine::is_store_full(granted.error()))
        return Error{Errc::refused, "the store is full, so only --force can break this lock"};
      if (!granted) return granted.error();
      std::get<Put>(write->txn.success.front()).lease = granted->id;
    }
    const Result<TxnResult> answer = commit(store, write->txn);  // not_found: the new lease ran out
    if (!answer && answer.error().code != Errc::not_found) return answer.error();
  }
}

}  // namespace conclave::session
