#include "conclave/session/turn/queue_place.h"

#include <algorithm>
#include <iterator>

#include "conclave/session/store_calls.h"
#include "conclave/session/turn/turn.h"
#include "conclave/session/turn/turn_key.h"

namespace conclave::session {
namespace {

constexpr std::int64_t kHeadKeys = 32;

QueuePlace place_in(const QueueState& state, const std::string& key, std::int64_t keys) {
  QueuePlace place{.keys = keys};
  place.status.strays = state.strays;
  if (!state.contenders.empty()) place.status.holder = state.contenders.front();
  const auto own = std::ranges::find(state.contenders, key, &Contender::key);
  if (own == state.contenders.end()) return place;
  place.status.position = own->position;
  place.holds = own->holds;
  return place;
}

}  // namespace

Result<QueuePlace> read_place(Store& store, const std::string& name, const std::string& key,
                              int last_position) {
  const Result<GetResult> head = read(store, read_queue(name, SortOrder::ascending, kHeadKeys));
  if (!head) return head.error();
  const QueueState state = queue_state(name, *head);
  QueuePlace place = place_in(state, key, head->count);
  if (!head->more || place.status.position != 0) return place;
  if (state.contenders.size() != head->kvs.size()) {
    const Result<QueueState> whole = read_queue_state(store, name);
    if (!whole) return whole.error();
    return place_in(*whole, key, head->count);
  }
  const Result<GetResult> own = read(store, {.key = key, .revision = head->revision});
  if (!own) return own.error();
  if (own->kvs.empty()) return place;
  // Fetch the keys and count them here, because the response's `count` ignores revision filters.
  Get side = read_queue(name, SortOrder::none, 0);
  side.sort_target = SortTarget::key;
  side.revision = head->revision;
  side.keys_only = true;
  const bool near_head = last_position != 0 && last_position < head->count / 2;
  const std::int64_t created = own->kvs.front().create_revision;
  (near_head ? side.max_create_revision : side.min_create_revision) = created;
  const Result<GetResult> found = read(store, side);
  if (!found) return found.error();
  const std::int64_t with_own = std::ssize(found->kvs);
  place.status.position = static_cast<int>(near_head ? with_own : head->count - with_own + 1);
  return place;
}

}  // namespace conclave::session
