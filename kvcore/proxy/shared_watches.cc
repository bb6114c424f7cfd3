#include "conclave/proxy/shared_watches.h"

#include <algorithm>
#include <deque>
#include <utility>

#include "conclave/base/check.h"

namespace conclave::proxy {

using etcdserverpb::ResponseHeader;
using etcdserverpb::WatchResponse;

// A watch at the store, with its log and its watchers. This class only holds the state;
// SharedWatches makes all decisions.
class SharedWatch final : public StoreWatch::Owner {
 public:
  SharedWatch(SharedWatches& watches, WatchGroup& group, std::int64_t start_revision)
      : group(group),
        is_known(start_revision != 0),
        passed(start_revision - 1),
        reached(start_revision - 1),
        watches_(watches) {}

  std::uint64_t end() const { return begin + log.size(); }
  bool is_idle(const Watcher& watcher) const { return watcher.position == end(); }
  // Whether a watcher whose next revision is `next_revision` can be served from this watch.
  bool covers(std::int64_t next_revision) const { return is_known && passed < next_revision; }

  WatchGroup& group;
  std::shared_ptr<client::Caller> caller;
  std::unique_ptr<StoreWatch> watch;  // uses the caller

  std::vector<Watcher*> watchers{};
  std::size_t idle = 0;  // how many watchers have read the whole log

  std::deque<std::shared_ptr<const EventBatch>> log{};
  std::uint64_t begin = 0;  // number of the first batch in the log
  std::uint64_t bytes = 0;
  bool is_paused = false;

  bool is_known;                // the start revision is known
  std::int64_t passed;          // the log has no events up to this revision
  std::int64_t reached;         // events up to this revision have arrived
  std::int64_t confirmed = 0;   // the same, by a progress answer, which old etcd may send early
  std::int64_t created_at = 0;  // the store's revision when it was created
  bool is_current = false;      // has received all events up to created_at

  std::vector<std::uint64_t> asked{};   // questions that the pending progress request answers
  std::vector<std::uint64_t> to_ask{};  // questions for the next one

 private:
  void on_created(const ResponseHeader& header) override { watches_.created(*this, header); }
  void on_events(const WatchResponse& response) override { watches_.came(*this, response); }
  void on_progress(const ResponseHeader& header, bool is_answer) override {
    watches_.progressed(*this, header, is_answer);
  }
  void on_end(StoreWatch::End end, const WatchResponse& response) override {
    watches_.ended(*this, end, response);
  }

  SharedWatches& watches_;
};

// All watches with the same scope.
struct WatchGroup {
  Scope scope;
  std::vector<std::unique_ptr<SharedWatch>> watches{};
  SharedWatch* opening = nullptr;  // will create the watchers in `asked`
  std::vector<Watcher*> asked{};
  std::vector<Watcher*> waiting{};  // will be created after those
};

SharedWatches::SharedWatches(const Upstream& upstream, CallerOf caller_of,
                             const SharedLimits& limits, Owner& owner)
    : upstream_(upstream), caller_of_(std::move(caller_of)), limits_(limits), owner_(owner) {}

SharedWatches::~SharedWatches() = default;

void SharedWatches::add(Watcher& watcher, const Scope& scope) {
  std::unique_ptr<WatchGroup>& group = groups_[scope];
  if (group == nullptr) group = std::make_unique<WatchGroup>(WatchGroup{scope});
  watcher.group = group.get();
  group->waiting.push_back(&watcher);
  ask_store(*group);
}

void SharedWatches::remove(Watcher& watcher) {
  if (watcher.group == nullptr) return;
  WatchGroup& group = *std::exchange(watcher.group, nullptr);
  if (watcher.shared != nullptr) {
    detach(watcher);
  } else {
    std::erase(group.waiting, &watcher);
    std::erase(group.asked, &watcher);
  }
  tidy(group);
}

SharedWatches::Next SharedWatches::next(Watcher& watcher) {
  if (watcher.shared == nullptr) return {};
  if (watcher.position < watcher.shared->begin) {
    // The log no longer has the watcher's next batch.
    SharedWatch& former = *watcher.shared;
    detach(watcher);
    place(watcher);
    if (former.watchers.empty()) close(former);
  }
  SharedWatch& shared = *watcher.shared;
  while (!shared.is_idle(watcher)) {
    const std::shared_ptr<const EventBatch> batch = shared.log[watcher.position - shared.begin];
    ++watcher.position;
    if (shared.is_idle(watcher)) {
      ++shared.idle;
      trim(shared);
    }
    const std::int64_t from = watcher.next_revision;
    if (batch->last_revision() < from) continue;
    watcher.next_revision = batch->last_revision() + 1;
    return {batch, from};
  }
  return {};
}

SharedWatch& SharedWatches::open(WatchGroup& group, std::int64_t start_revision) {
  SharedWatch& shared =
      *group.watches.emplace_back(std::make_unique<SharedWatch>(*this, group, start_revision));
  shared.caller = caller_of_(group.scope.token);
  shared.watch =
      std::make_unique<StoreWatch>(upstream_, *shared.caller, group.scope, start_revision, shared);
  ++size_;
  return shared;
}

void SharedWatches::close(SharedWatch& shared) {
  // Answer pending progress requests with an empty header, so that the owner retries them on the
  // watcher's new watch.
  for (const auto* questions : {&shared.asked, &shared.to_ask}) {
    for (const std::uint64_t question : *questions) owner_.on_answer(question, {});
  }
  log_bytes_ -= shared.bytes;
  --size_;
  std::erase_if(shared.group.watches, [&](const auto& each) { return each.get() == &shared; });
}

// Creates all waiting watchers with one request to the store. The new watch starts at the earliest
// revision that a watcher needs and no existing watch covers.
void SharedWatches::ask_store(WatchGroup& group) {
  if (group.opening != nullptr || group.waiting.empty()) return;
  group.asked = std::exchange(group.waiting, {});
  std::int64_t start_revision = 0;
  for (const Watcher* watcher : group.asked) {
    const std::int64_t next = watcher->next_revision;
    if (next == 0 || find(group, next) != nullptr) continue;
    if (start_revision == 0 || next < start_revision) start_revision = next;
  }
  group.opening = &open(group, start_revision);
}

// Watches that have caught up differ only in how far their logs reach back. The one that reaches
// back furthest can serve all watchers, so the others end.
void SharedWatches::merge(WatchGroup& group) {
  SharedWatch* kept = nullptr;
  for (const auto& each : group.watches) {
    if (each->is_current && (kept == nullptr || each->passed < kept->passed)) kept = each.get();
  }
  std::vector<SharedWatch*> others;
  for (const auto& each : group.watches) {
    if (each->is_current && each.get() != kept) others.push_back(each.get());
  }
  for (SharedWatch* other : others) {
    other->is_known = false;  // so that no watcher joins it again
    while (!other->watchers.empty()) {
      Watcher& watcher = *other->watchers.back();
      detach(watcher);
      place(watcher);
    }
    close(*other);
  }
}

void SharedWatches::tidy(WatchGroup& group) {
  merge(group);
  if (group.opening != nullptr && group.asked.empty()) group.opening = nullptr;
  std::vector<SharedWatch*> unused;
  for (const auto& each : group.watches) {
    if (each->watchers.empty() && each.get() != group.opening) unused.push_back(each.get());
  }
  for (SharedWatch* each : unused) close(*each);
  ask_store(group);
  if (group.watches.empty()) groups_.erase(Scope(group.scope));
}

SharedWatch* SharedWatches::find(const WatchGroup& group, std::int64_t next_revision) const {
  SharedWatch* best = nullptr;
  for (const auto& each : group.watches) {
    if (!each->covers(next_revision)) continue;
    const bool is_far = next_revision > each->reached + 1 + limits_.revisions_near;
    if (is_far && !each->is_current) continue;
    const bool is_better = best == nullptr || (each->is_current && !best->is_current) ||
                           (each->is_current == best->is_current && each->passed > best->passed);
    if (is_better) best = each.get();
  }
  return best;
}

void SharedWatches::place(Watcher& watcher) {
  SharedWatch* shared = find(*watcher.group, watcher.next_revision);
  attach(watcher, shared != nullptr ? *shared : open(*watcher.group, watcher.next_revision));
}

void SharedWatches::attach(Watcher& watcher, SharedWatch& shared) {
  watcher.shared = &shared;
  watcher.place = shared.watchers.size();
  shared.watchers.push_back(&watcher);
  std::uint64_t position = shared.end();
  while (position > shared.begin &&
         shared.log[position - 1 - shared.begin]->last_revision() >= watcher.next_revision) {
    --position;
  }
  watcher.position = position;
  if (!shared.is_idle(watcher)) return owner_.on_events(watcher);
  ++shared.idle;
  trim(shared);
}

void SharedWatches::detach(Watcher& watcher) {
  SharedWatch& shared = *std::exchange(watcher.shared, nullptr);
  if (shared.is_idle(watcher)) {
    --shared.idle;
    watcher.next_revision = std::max(watcher.next_revision, shared.reached + 1);
  }
  Watcher* last = shared.watchers.back();
  shared.watchers[watcher.place] = last;
  last->place = watcher.place;
  shared.watchers.pop_back();
}

// Keeps the log within its limits. If a watcher has read all of it, drops the oldest batches, which
// slower watchers then miss. If none has, stops reading from the store.
void SharedWatches::trim(SharedWatch& shared) {
  const std::uint64_t left =
      limits_.bytes_of_all_logs - std::min(limits_.bytes_of_all_logs, log_bytes_);
  const std::uint64_t bytes_max =
      std::clamp(left / 16, limits_.log_bytes_min, limits_.log_bytes_max);
  if (shared.idle == 0) {
    if (shared.bytes > bytes_max && !std::exchange(shared.is_paused, true)) shared.watch->pause();
    return;
  }
  while (shared.bytes > bytes_max && shared.log.size() > 1) {
    shared.passed = shared.log.front()->last_revision();
    shared.bytes -= shared.log.front()->bytes();
    log_bytes_ -= shared.log.front()->bytes();
    shared.log.pop_front();
    ++shared.begin;
  }
  if (std::exchange(shared.is_paused, false)) shared.watch->resume();
}

void SharedWatches::created(SharedWatch& shared, const ResponseHeader& header) {
  WatchGroup& group = shared.group;
  shared.created_at = header.revision();
  if (!std::exchange(shared.is_known, true)) shared.passed = shared.reached = header.revision();
  shared.is_current = shared.reached >= header.revision();
  if (&shared == group.opening) {
    group.opening = nullptr;
    for (Watcher* watcher : std::exchange(group.asked, {})) {
      if (watcher->next_revision == 0) watcher->next_revision = header.revision() + 1;
      place(*watcher);
      owner_.on_created(*watcher, header);
    }
  }
  tidy(group);
  owner_.on_settled();
}

void SharedWatches::came(SharedWatch& shared, const WatchResponse& response) {
  owner_.on_response(response);
  const std::uint64_t end = shared.end();
  shared.log.push_back(std::make_shared<const EventBatch>(response));
  const EventBatch& batch = *shared.log.back();
  shared.bytes += batch.bytes();
  log_bytes_ += batch.bytes();
  shared.reached = batch.last_revision();
  // Trims before the new batch counts as unread: a watcher that had read everything must not be
  // held up by slower ones.
  trim(shared);
  for (Watcher* watcher : shared.watchers) {
    if (watcher->position == end) owner_.on_events(*watcher);
  }
  shared.idle = 0;
  if (!shared.is_current && shared.reached >= shared.created_at) {
    shared.is_current = true;
    tidy(shared.group);
  }
  owner_.on_settled();
}

void SharedWatches::progressed(SharedWatch& shared, const ResponseHeader& header, bool is_answer) {
  if (is_answer) {
    shared.confirmed = std::max(shared.confirmed, header.revision());
    for (const std::uint64_t question : std::exchange(shared.asked, {})) {
      owner_.on_answer(question, header);
    }
    shared.asked.swap(shared.to_ask);
    if (!shared.asked.empty()) shared.watch->request_progress();
  } else {
    shared.reached = std::max(shared.reached, header.revision());
    for (Watcher* watcher : shared.watchers) {
      if (has_all(*watcher, header.revision())) owner_.on_progress(*watcher, header);
    }
  }
  if (!std::exchange(shared.is_current, true)) tidy(shared.group);
  owner_.on_settled();
}

void SharedWatches::ended(SharedWatch& shared, StoreWatch::End end, const WatchResponse& response) {
  WatchGroup& group = shared.group;
  std::vector<Watcher*> watchers;
  if (&shared == group.opening) {
    group.opening = nullptr;
    watchers = std::exchange(group.asked, {});
  }
  while (!shared.watchers.empty()) {
    watchers.push_back(shared.watchers.back());
    detach(*watchers.back());
  }
  close(shared);
  for (Watcher* watcher : watchers) {
    // A watcher survives the compaction if the store still has every revision that it needs.
    if (end == StoreWatch::End::compacted &&
        watcher->next_revision >= response.compact_revision()) {
      place(*watcher);
    } else {
      watcher->group = nullptr;
      owner_.on_end(*watcher, end, response);
    }
  }
  tidy(group);
  owner_.on_settled();
}

bool SharedWatches::has_all(const Watcher& watcher, std::int64_t revision) const {
  return watcher.shared != nullptr && watcher.shared->is_idle(watcher) &&
         watcher.next_revision <= revision + 1 &&
         std::max(watcher.shared->reached, watcher.shared->confirmed) >= revision;
}

bool SharedWatches::ask_progress(Watcher& watcher, std::uint64_t question) {
  if (watcher.shared == nullptr) return false;
  SharedWatch& shared = *watcher.shared;
  for (const auto* questions : {&shared.asked, &shared.to_ask}) {
    if (!questions->empty() && questions->back() == question) return false;
  }
  if (!shared.asked.empty()) {
    // Progress requests pile up only if the store never responds. Dropping them is safe, because
    // clients retry.
    constexpr std::size_t kQuestionsMax = 1024;
    if (shared.to_ask.size() >= kQuestionsMax) shared.to_ask.clear();
    shared.to_ask.push_back(question);
  } else {
    shared.asked.push_back(question);
    shared.watch->request_progress();
  }
  return true;
}

api::Reply<void> SharedWatches::check_served() const {
  for (const auto& [scope, group] : groups_) {
    for (const auto& each : group->watches) {
      if (auto served = each->watch->check_served(); !served) return served;
    }
  }
  return {};
}

void SharedWatches::tick() {
  for (const auto& [scope, group] : groups_) {
    for (const auto& each : group->watches) {
      // Repeat pending progress requests, since the store may have dropped them. Also poll watches
      // that are catching up: without events, only a progress response shows that they are current
      // and can be merged.
      const bool may_be_catching_up = !each->is_current && group->watches.size() > 1;
      if (may_be_catching_up || !each->asked.empty()) each->watch->request_progress();
    }
  }
}

}  // namespace conclave::proxy
