#include "conclave/mvcc/watch_hub.h"

#include <algorithm>
#include <utility>

#include "conclave/base/check.h"

namespace conclave::mvcc {

namespace {

// The approximate memory of a revision: its events as objects and encoded.
std::uint64_t memory_of(const RevisionEvents& events) {
  constexpr std::uint64_t kPerRevision = 512;
  constexpr std::uint64_t kPerFurtherEvent = 192;
  return kPerRevision + kPerFurtherEvent * (events.events.size() - 1) + 2 * events.byte_count;
}

// One take() looks at no further revision once it has looked at this many events.
constexpr std::size_t kExaminedPerTake = 16'384;

bool may_meet(const WatchSpec& spec, const KeyBounds& keys) {
  if (spec.key > keys.last) return false;
  return spec.key >= keys.first || !KeyRange(spec.key, spec.range_end).is_past(keys.first);
}

}  // namespace

bool empty_range(std::string_view key, std::string_view range_end) {
  return KeyRange(key, range_end).is_empty();
}

bool WatchSpec::wants(const mvccpb::Event& event) const {
  const bool deletion = event.type() == mvccpb::Event::DELETE;
  return !(deletion ? no_delete : no_put) && KeyRange(key, range_end).contains(event.kv().key());
}

// If the watcher is lagging, its events from `next` on are read from the store, and notify() skips
// it. Otherwise notify() adds every revision from `next` on that it wants to `pending`. Pending
// revisions always come before `next` if the watcher is lagging. If a pending revision has been
// dropped from recent_, the watcher starts to lag there.
struct WatchHub::Watcher {
  WatcherId id;
  WatchSpec spec;
  std::int64_t next = 0;
  bool lagging = false;
  bool announced = false;             // in ready_, or the consumer knows that there is more
  std::vector<std::int64_t> pending;  // ascending
  std::int64_t long_revision = 0;     // the last one that was found to be long

  std::vector<std::uint32_t> select(const RevisionEvents& events) const {
    std::vector<std::uint32_t> selected;
    for (std::uint32_t i = 0; i < events.events.size(); ++i) {
      if (spec.wants(events.events[i])) selected.push_back(i);
    }
    return selected;
  }
  // Whether the watcher may want any of the events. The index has already found that some of their
  // keys are in its range. This runs for all watchers at once, so it looks at few events only.
  bool may_want(const RevisionEvents& events) const {
    constexpr std::size_t kFew = 8;
    if ((!spec.no_put && !spec.no_delete) || events.events.size() > kFew) return true;
    return std::any_of(events.events.begin(), events.events.end(),
                       [this](const mvccpb::Event& event) { return spec.wants(event); });
  }
};

// All revisions in [from, next) that the store still has.
struct WatchHub::Page {
  std::int64_t from = 0;
  std::int64_t next = 0;
  std::vector<SharedEvents> revisions;

  bool has(std::int64_t revision) const { return from <= revision && revision < next; }
};

WatchHub::WatchHub(const Store& store, WatchHubOptions options)
    : store_(store), options_(options), routed_(store.current_revision()) {}

WatchHub::~WatchHub() = default;

void WatchHub::announce(Watcher& watcher) {
  if (watcher.announced) return;
  watcher.announced = true;
  ready_.push_back(watcher.id);
}

void WatchHub::add(WatcherId id, WatchSpec spec) {
  if (spec.key.empty()) spec.key.assign(1, '\0');
  CONCLAVE_CHECK(!empty_range(spec.key, spec.range_end), "a watcher of no key");
  auto watcher = std::make_unique<Watcher>();
  watcher->id = id;
  watcher->spec = std::move(spec);
  const std::int64_t current = store_.current_revision();
  const std::int64_t start = watcher->spec.start_revision;
  watcher->next = start > 0 ? start : current + 1;
  // A lock's waiter watches one key from the revision of its read. If many arrive at once, each
  // would otherwise look through the events of all the others.
  if (watcher->next <= current && start >= store_.compact_revision() &&
      watcher->spec.range_end.empty() && !store_.has_changed_since(watcher->spec.key, start)) {
    watcher->next = current + 1;
  }
  set_lagging(*watcher, watcher->next <= current);
  if (watcher->lagging) announce(*watcher);
  index_.add(id, watcher->spec.key, watcher->spec.range_end);
  ids_.insert(ids_.end(), id);
  const bool is_new = watchers_.emplace(id, std::move(watcher)).second;
  CONCLAVE_CHECK(is_new, "a watcher id was used twice");
}

bool WatchHub::remove(WatcherId id) {
  const auto it = watchers_.find(id);
  if (it == watchers_.end()) return false;
  index_.remove(id, it->second->spec.key, it->second->spec.range_end);
  set_lagging(*it->second, false);
  drop_pending(*it->second, it->second->pending.size());
  watchers_.erase(it);
  ids_.erase(id);
  return true;
}

void WatchHub::set_lagging(Watcher& watcher, bool lagging) {
  if (watcher.lagging == lagging) return;
  watcher.lagging = lagging;
  lagging_count_ += lagging ? 1 : -1;
  if (lagging_count_ == 0) pages_.clear();
}

void WatchHub::add_pending(Watcher& watcher, const SharedEvents& events) {
  watcher.pending.push_back(events->revision);
  Recent& recent = recent_[events->revision];
  if (recent.watcher_count++ > 0) return;
  recent.events = events;
  recent_bytes_ += memory_of(*events);
  while (recent_.size() > 1 && recent_bytes_ > options_.max_recent_bytes) {
    drop_recent(recent_.begin());
  }
}

// Drops the watcher's first `count` pending revisions.
void WatchHub::drop_pending(Watcher& watcher, std::size_t count) {
  std::vector<std::int64_t>& pending = watcher.pending;
  for (std::size_t i = 0; i < count; ++i) {
    const auto recent = recent_.find(pending[i]);
    if (recent != recent_.end() && --recent->second.watcher_count == 0) drop_recent(recent);
  }
  pending.erase(pending.begin(), pending.begin() + static_cast<std::ptrdiff_t>(count));
  // Long queues are rare, so free the memory.
  if (pending.empty() && pending.capacity() > 16) pending.shrink_to_fit();
}

void WatchHub::drop_recent(std::map<std::int64_t, Recent>::iterator recent) {
  recent_bytes_ -= memory_of(*recent->second.events);
  recent_.erase(recent);
}

void WatchHub::notify(const SharedEvents& events) {
  if (!events) return;
  CONCLAVE_CHECK(events->revision > (is_routing() ? unrouted_.back().last : routed_),
                 "revisions must come in order");
  if (watchers_.empty() && !is_routing()) {
    routed_ = events->unheld ? store_.current_revision() : events->revision;
    return;
  }
  enqueue(events);
  route();
}

void WatchHub::enqueue(const SharedEvents& events) {
  const std::int64_t last = events->unheld ? store_.current_revision() : events->revision;
  const bool is_full = unrouted_.size() >= options_.max_unrouted_revisions ||
                       unrouted_bytes_ > options_.max_recent_bytes;
  if (unrouted_.size() > 1 && (is_full || unrouted_.back().events == nullptr)) {
    unrouted_.resize(2);  // the first is under way
    unrouted_.back() = {nullptr, unrouted_.back().first, last};
    unrouted_bytes_ = 0;
    return;
  }
  unrouted_.push_back({events, events->revision, last});
  if (events->is_held()) unrouted_bytes_ += memory_of(*events);
}

void WatchHub::route() {
  while (is_routing() && routing_work_ < options_.max_routed_watchers) {
    Unrouted& next = unrouted_.front();
    const bool is_held = next.events != nullptr && next.events->is_held();
    if (is_held && found_.empty() && !find_watchers(*next.events)) {
      next.events = nullptr;
      continue;
    }
    if (!(is_held ? hand_out(next.events) : make_lag(next))) return;
    routed_ = next.last;
    if (is_held) unrouted_bytes_ -= std::min(unrouted_bytes_, memory_of(*next.events));
    unrouted_.pop_front();
    begin_next_revision();
  }
}

void WatchHub::begin_next_revision() {
  found_.clear();
  next_found_ = 0;
  next_id_ = 0;
  if (!is_routing()) unrouted_bytes_ = 0;
}

// False if many events meet many ranges: then it is cheaper that each watcher looks for itself.
bool WatchHub::find_watchers(const RevisionEvents& events) {
  constexpr std::size_t kRangesMax = 1 << 18;
  std::size_t ranges = 0;
  for (const mvccpb::Event& event : events.events) {
    if (ranges > kRangesMax) return false;
    const std::size_t seen = index_.find(event.kv().key(), events.revision, found_);
    ranges += seen;
    routing_work_ += seen / 4;
  }
  if (events.events.size() > 1 && found_.size() <= options_.max_routed_watchers) {
    std::sort(found_.begin(), found_.end());
  }
  return true;
}

// Returns false if watchers are left.
bool WatchHub::hand_out(const SharedEvents& events) {
  for (; next_found_ < found_.size(); ++next_found_, ++routing_work_) {
    if (routing_work_ >= options_.max_routed_watchers) return false;
    const auto found = watchers_.find(found_[next_found_]);
    if (found == watchers_.end()) continue;
    Watcher& watcher = *found->second;
    if (watcher.lagging || events->revision < watcher.next || !watcher.may_want(*events)) continue;
    if (watcher.pending.size() >= options_.max_pending_revisions) {
      set_lagging(watcher, true);
      watcher.next = events->revision;
    } else {
      add_pending(watcher, events);
      watcher.next = events->revision + 1;
    }
    announce(watcher);
  }
  return true;
}

// The watchers that may be concerned read these revisions, and those after them, from the store.
// Returns false if watchers are left.
bool WatchHub::make_lag(const Unrouted& revisions) {
  const KeyBounds* keys = nullptr;
  if (revisions.events != nullptr && revisions.events->unheld) keys = &*revisions.events->unheld;
  for (auto id = ids_.lower_bound(next_id_); id != ids_.end(); ++id, ++routing_work_) {
    next_id_ = *id;
    if (routing_work_ >= options_.max_routed_watchers) return false;
    Watcher& watcher = *watchers_.at(*id);
    if (watcher.lagging || watcher.next > revisions.last) continue;
    if (keys != nullptr && !may_meet(watcher.spec, *keys)) continue;
    watcher.next = std::max(watcher.next, revisions.first);
    set_lagging(watcher, true);
    announce(watcher);
  }
  return true;
}

void WatchHub::store_replaced() {
  unrouted_.clear();
  begin_next_revision();
  pages_.clear();
  for (auto& [id, watcher] : watchers_) {
    if (!watcher->lagging) {
      if (!watcher->pending.empty()) {
        watcher->next = watcher->pending.front();
        drop_pending(*watcher, watcher->pending.size());
      } else {
        watcher->next = std::max(watcher->next, routed_ + 1);
      }
    }
    set_lagging(*watcher, watcher->next <= store_.current_revision());
    if (watcher->lagging) announce(*watcher);
  }
  routed_ = store_.current_revision();
}

std::vector<WatcherId> WatchHub::take_ready() {
  routing_work_ = 0;
  route();
  routing_work_ = 0;
  std::vector<WatcherId> ready;
  ready.swap(ready_);
  std::erase_if(ready, [this](WatcherId id) { return !watchers_.contains(id); });
  return ready;
}

void WatchHub::take_pending(Watcher& watcher, Bounds bounds, WatchDelivery& delivery) {
  const std::vector<std::int64_t>& pending = watcher.pending;
  std::size_t taken = 0;
  std::uint64_t bytes = 0;
  delivery.pieces.reserve(std::min(bounds.revisions, pending.size()));
  for (; taken < pending.size() && taken < bounds.revisions && bytes < bounds.bytes; ++taken) {
    if (delivery.events_examined >= kExaminedPerTake) break;
    const auto recent = recent_.find(pending[taken]);
    // recent_ drops the oldest first, so if any pending revision is missing, it is the first one.
    if (recent == recent_.end()) return give_back(watcher.id, pending[taken]);
    const SharedEvents& events = recent->second.events;
    bytes += events->byte_count;
    delivery.events_examined += events->events.size();
    std::vector<std::uint32_t> selected = watcher.select(*events);
    if (!selected.empty()) delivery.pieces.push_back({events, std::move(selected)});
  }
  drop_pending(watcher, taken);
}

// Reads from the store only what no page holds. Pages stay valid, because history does not change:
// a compaction removes only records that no watcher from its revision on gets.
std::shared_ptr<const WatchHub::Page> WatchHub::page_at(std::int64_t revision,
                                                        WatchDelivery& delivery) {
  for (auto page = pages_.begin(); page != pages_.end(); ++page) {
    if (!(*page)->has(revision)) continue;
    std::rotate(pages_.begin(), page, page + 1);
    return pages_.front();
  }
  api::Reply<Store::EventPage> read =
      store_.events_from(revision, options_.max_step_revisions, options_.max_step_bytes);
  if (!read) return nullptr;
  auto page = std::make_shared<Page>(Page{revision, read->next, std::move(read->revisions)});
  delivery.revisions_read = page->revisions.size();
  for (const SharedEvents& events : page->revisions) delivery.bytes_read += events->byte_count;
  if (pages_.size() >= options_.max_pages) pages_.pop_back();
  pages_.push_front(page);
  return page;
}

bool WatchHub::needs_storage(WatcherId id) const {
  const auto it = watchers_.find(id);
  if (it == watchers_.end()) return false;
  const Watcher& watcher = *it->second;
  return watcher.pending.empty() && watcher.lagging && watcher.next >= store_.compact_revision() &&
         watcher.next != watcher.long_revision &&
         std::ranges::none_of(pages_, [&](const auto& page) { return page->has(watcher.next); });
}

void WatchHub::catch_up(Watcher& watcher, Bounds bounds, WatchDelivery& delivery) {
  delivery.caught_up_from_store = true;
  if (watcher.next < store_.compact_revision()) {
    delivery.compact_revision = store_.compact_revision();
    return;
  }
  if (watcher.next == watcher.long_revision) {
    delivery.long_revision = watcher.next;
    return;
  }
  const std::shared_ptr<const Page> page = page_at(watcher.next, delivery);
  if (!page) return;
  auto events = std::lower_bound(
      page->revisions.begin(), page->revisions.end(), watcher.next,
      [](const SharedEvents& held, std::int64_t wanted) { return held->revision < wanted; });
  std::uint64_t bytes = 0;
  for (; events != page->revisions.end(); ++events) {
    if (delivery.pieces.size() >= bounds.revisions || bytes >= bounds.bytes) break;
    if (!(*events)->is_held()) watcher.long_revision = (*events)->revision;
    if (watcher.long_revision == (*events)->revision) break;
    delivery.events_examined += (*events)->events.size();
    std::vector<std::uint32_t> selected = watcher.select(**events);
    if (selected.empty()) continue;
    bytes += (*events)->byte_count;
    delivery.pieces.push_back({*events, std::move(selected)});
  }
  watcher.next = events != page->revisions.end() ? (*events)->revision : page->next;
  set_lagging(watcher, watcher.next <= store_.current_revision());
}

WatchDelivery WatchHub::take(WatcherId id, std::size_t max_revisions, std::uint64_t max_bytes) {
  CONCLAVE_CHECK(max_revisions > 0, "nothing can be taken");
  WatchDelivery delivery;
  delivery.store_revision = store_.current_revision();
  const auto it = watchers_.find(id);
  if (it == watchers_.end()) return delivery;
  Watcher& watcher = *it->second;
  if (!watcher.pending.empty()) {
    take_pending(watcher, {max_revisions, max_bytes}, delivery);
  } else if (watcher.lagging) {
    catch_up(watcher, {max_revisions, max_bytes}, delivery);
    if (delivery.compact_revision != 0) {
      remove(id);
      return delivery;
    }
  }
  delivery.more = (watcher.lagging && !store_.failure()) || !watcher.pending.empty();
  if (!delivery.more) watcher.announced = false;
  return delivery;
}

void WatchHub::give_back(WatcherId id, std::int64_t revision) {
  const auto it = watchers_.find(id);
  if (it == watchers_.end()) return;
  Watcher& watcher = *it->second;
  drop_pending(watcher, watcher.pending.size());
  watcher.next = revision;
  watcher.announced = true;
  set_lagging(watcher, true);
}

void WatchHub::mark_long(WatcherId id, std::int64_t revision) {
  watchers_.at(id)->long_revision = revision;
}

void WatchHub::pass(WatcherId id) {
  Watcher& watcher = *watchers_.at(id);
  ++watcher.next;
  set_lagging(watcher, watcher.next <= store_.current_revision());
}

std::optional<std::int64_t> WatchHub::progress_revision(WatcherId id) const {
  const auto it = watchers_.find(id);
  if (it == watchers_.end()) return std::nullopt;
  const Watcher& watcher = *it->second;
  // While revisions are being routed, the watcher may know a later one than routed_.
  const bool has_begun = watcher.spec.start_revision <= routed_ && !is_routing();
  if (watcher.lagging || !watcher.pending.empty() || !has_begun) return std::nullopt;
  return routed_;
}

const WatchSpec* WatchHub::spec(WatcherId id) const {
  const auto it = watchers_.find(id);
  return it != watchers_.end() ? &it->second->spec : nullptr;
}

}  // namespace conclave::mvcc
