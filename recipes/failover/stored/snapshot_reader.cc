#include "conclave/failover/stored/snapshot_reader.h"

#include <algorithm>
#include <utility>

#include "conclave/base/bytes.h"
#include "conclave/session/turn/turn_key.h"

namespace conclave::election {

using machine::WatchId;

void SnapshotReader::want(Instant now, Interest interest) {
  if (!with_entries_ && interest != Interest::none) interest = Interest::queue;
  const Interest before = std::exchange(interest_, interest);
  if (interest > before) return refresh(now);
  if (interest == before) return;
  for (std::size_t i = 0; i < kWatches; ++i) {
    if (is_wanted(i) || !std::exchange(watching_[i], false)) continue;
    actions_.emplace_back(machine::StopWatch{static_cast<WatchId>(i)});
  }
  if (interest != Interest::none) return;
  snapshot_.reset();
  reading_ = false;
  retry_at_ = Instant::max();
}

void SnapshotReader::refresh(Instant now) {
  snapshot_.reset();
  read(now);
}

void SnapshotReader::read(Instant now) {
  reading_ = true;
  retry_at_ = Instant::max();
  queue_.reset();
  unconfirmed_.reset();
  watched_revision_ = 0;
  actions_.emplace_back(machine::SendGet{++request_,
                                         session::read_queue(name_, SortOrder::ascending, 0),
                                         now + machine::kRequestTimeout});
}

Result<void> SnapshotReader::on_get(Instant now, std::uint64_t request,
                                    const Result<GetResult>& response) {
  if (!reading_ || request != request_) return {};
  if (!response) {
    reading_ = false;
    retry_at_ = now + lasting_refusal_.pause(now, response.error(), backoff_.next());
    const Error& error = response.error();
    // A compaction or a restore can remove the revision that we read at. The retry picks a new one.
    if (machine::is_transient(error.code) || machine::is_revision_gone(error)) return {};
    return error;
  }
  if (unconfirmed_) {
    const bool is_same =
        std::ranges::equal(response->kvs, queue_.value().kvs, {}, &KeyValue::key, &KeyValue::key);
    is_same ? finish(now, std::exchange(unconfirmed_, std::nullopt).value()) : read(now);
    return {};
  }
  if (queue_) {
    join(now, response->kvs);
    return {};
  }
  queue_ = *response;
  if (!with_entries_) {
    finish(now, Snapshot::of(keys_, response->revision, response->kvs, {}));
    return {};
  }
  Get get{.key = keys_.root, .range_end = prefix_end(keys_.root), .revision = response->revision};
  actions_.emplace_back(
      machine::SendGet{++request_, std::move(get), now + machine::kRequestTimeout});
  return {};
}

// Builds the snapshot from the queue and the candidates' status keys. If a Conclave candidate in
// the queue has no status key, the store might have been wiped between the two reads, so the queue
// is read again. Without that check, the candidate would be mistaken for a client like etcdctl,
// which counts as leader without a promotion, and replicas would follow it too early.
void SnapshotReader::join(Instant now, const std::vector<KeyValue>& own_kvs) {
  const GetResult& queue = queue_.value();
  Snapshot snapshot = Snapshot::of(keys_, queue.revision, queue.kvs, own_kvs);
  const bool lacks_entry = std::ranges::any_of(snapshot.queue, [&](const Place& place) {
    return !place.entry && !keys_.entry_of(place.kv.key).empty();
  });
  if (!lacks_entry) return finish(now, std::move(snapshot));
  unconfirmed_ = std::move(snapshot);
  Get get = session::read_queue(name_, SortOrder::ascending, 0);
  get.revision = queue.revision;
  actions_.emplace_back(
      machine::SendGet{++request_, std::move(get), now + machine::kRequestTimeout});
}

void SnapshotReader::finish(Instant now, Snapshot snapshot) {
  const std::int64_t revision = snapshot.revision;
  snapshot_ = std::move(snapshot);
  reading_ = false;
  const std::array<const std::string*, kWatches> prefixes{&keys_.signals, &keys_.queue,
                                                          &keys_.entries};
  for (std::size_t i = 0; i < kWatches; ++i) {
    if (!with_entries_ && prefixes[i] != &keys_.queue) continue;
    if (!is_wanted(i) || std::exchange(watching_[i], true)) continue;
    actions_.emplace_back(machine::StartWatch{static_cast<WatchId>(i),
                                              {.key = *prefixes[i],
                                               .range_end = prefix_end(*prefixes[i]),
                                               .start_revision = revision + 1,
                                               .seen_revision = revision}});
  }
  if (watched_revision_ > revision) read(now);
}

Result<void> SnapshotReader::on_watch(Instant now, WatchId watch, const WatchNotice& notice) {
  using Kind = WatchNotice::Kind;
  if (notice.kind == Kind::created) backoff_.reset();
  if (notice.kind == Kind::created || notice.kind == Kind::progress) return {};
  if (notice.kind == Kind::events) {
    for (const Event& event : notice.events) {
      const bool is_known =
          !reading_ && snapshot_ &&
          (event.kv.mod_revision <= snapshot_->revision || snapshot_->take_reading(event.kv));
      if (is_known) continue;
      if (!reading_) read(now);
      watched_revision_ = std::max(watched_revision_, event.kv.mod_revision);
    }
    return {};
  }
  watching_.at(static_cast<std::size_t>(watch)) = false;
  actions_.emplace_back(machine::StopWatch{watch});
  if (notice.kind == Kind::compacted) {
    read(now);
    return {};
  }
  if (!reading_) retry_at_ = std::min(retry_at_, now + backoff_.next());
  if (machine::is_transient(notice.error.code)) return {};
  return notice.error;
}

void SnapshotReader::on_timer(Instant now) {
  if (now >= retry_at_) read(now);
}

}  // namespace conclave::election
