#include "conclave/machine/prefix_follower.h"

#include <algorithm>
#include <utility>

#include "conclave/base/bytes.h"
#include "conclave/base/check.h"

namespace conclave::machine {
namespace {

constexpr Duration kPauseAfterFailure = std::chrono::seconds(1);
// A periodic read (probe) counts the keys, which makes the store scan the range. To limit the cost,
// only every n-th probe counts a range of n * kKeysPerProbe keys, unless a probe finds a problem.
constexpr std::int64_t kKeysPerProbe = 10'000;

}  // namespace

FollowOptions FollowOptions::of_prefix(const std::string& prefix) {
  return {.key = prefix.empty() ? std::string(1, '\0') : prefix, .range_end = prefix_end(prefix)};
}

PrefixFollower::PrefixFollower(FollowOptions options)
    : options_(std::move(options)),
      phase_(options_.after != 0 ? Phase::resuming : Phase::loading),
      revision_(options_.after),
      // Only the periodic reads use the checksums. If those reads are off, just count the keys.
      digest_(options_.key, options_.range_end,
              options_.probe_interval > Duration(0) ? options_.detail : Detail::count) {}

void PrefixFollower::assume(std::span<const KeyValue> kvs) {
  assumes_keys_ = true;
  digest_.assign(kvs, std::ssize(kvs));
}

void PrefixFollower::start(Instant now) {
  read_page(now);
}

bool PrefixFollower::on_cluster(Instant now, std::uint64_t cluster_id) {
  if (cluster_id == 0) return false;
  const std::uint64_t before = std::exchange(options_.cluster_id, cluster_id);
  const bool has_changed = before != 0 && before != cluster_id;
  if (has_changed) reload(now);
  return has_changed;
}

void PrefixFollower::reload(Instant now) {
  if (phase_ == Phase::ended) return;
  if (phase_ == Phase::watching) actions_.emplace_back(StopWatch{});
  next_.gap = true;
  next_.is_only_compacted = false;
  load_present(now);
}

void PrefixFollower::load_present(Instant now) {
  phase_ = Phase::loading;
  revision_ = 0;
  next_.kvs.clear();
  probe_.reset();
  read_page(now);
}

void PrefixFollower::read_page(Instant now) {
  retry_at_ = Instant::max();
  const bool counts =
      options_.detail == Detail::count || (phase_ == Phase::resuming && assumes_keys_);
  Get get{.key = next_.kvs.empty() ? options_.key : next_.kvs.back().key + '\0',
          .range_end = options_.range_end,
          .limit = options_.page_size,
          .revision = revision_,
          .keys_only = options_.detail == Detail::keys,
          .count_only = counts};
  actions_.emplace_back(SendGet{++request_, std::move(get), now + kRequestTimeout});
}

void PrefixFollower::on_get(Instant now, std::uint64_t request, const Result<GetResult>& response) {
  if (request != request_ || phase_ == Phase::ended) return;
  if (phase_ != Phase::watching) return on_page(now, response);
  if (const auto sent = std::exchange(probe_, std::nullopt)) on_probe(now, *sent, response);
}

void PrefixFollower::on_page(Instant now, const Result<GetResult>& response) {
  const bool resumes = phase_ == Phase::resuming;
  if (!response) {
    if (revision_ != 0 && is_revision_gone(response.error())) {
      return resumes ? reload(now) : load_present(now);
    }
    problem_ = response.error();
    return retry_or_end(now, response.error());
  }
  note_answer(now);
  backoff_.reset();
  if (resumes && assumes_keys_ && response->count != digest_.size()) return reload(now);
  if (revision_ == 0) revision_ = response->revision;
  next_.kvs.append_range(response->kvs);
  if (response->more && !response->kvs.empty()) return read_page(now);
  if (!resumes || !assumes_keys_) {
    digest_.assign(next_.kvs, next_.kvs.empty() ? response->count : std::ssize(next_.kvs));
  }
  next_.revision = revision_;
  next_.resumed = resumes;
  actions_.emplace_back(std::exchange(next_, {}));
  phase_ = Phase::watching;
  reload_at_ = Instant::max();
  schedule_probe(now);
  start_watch();
}

void PrefixFollower::start_watch() {
  if (!is_watching()) return;
  actions_.emplace_back(StartWatch{{},
                                   {.key = options_.key,
                                    .range_end = options_.range_end,
                                    .start_revision = revision_ + 1,
                                    .seen_revision = revision_}});
}

void PrefixFollower::on_watch(Instant now, const WatchNotice& notice) {
  if (!is_watching()) return;
  if (notice.kind != WatchNotice::Kind::failed) note_answer(now);
  switch (notice.kind) {
    case WatchNotice::Kind::created:
      // Forget that a probe found unexpected keys, so that the new watch has time to catch up. Do
      // this only once the watch is accepted, or a refused watch would never cause a reload.
      mismatch_revision_ = 0;
      return;
    case WatchNotice::Kind::progress:
      revision_ = std::max(revision_, notice.revision);
      return;
    case WatchNotice::Kind::events:
      return advance(notice.events);
    case WatchNotice::Kind::compacted:
      reload(now);
      next_.is_only_compacted = notice.error.reason != ErrorReason::store_replaced;
      return;
    case WatchNotice::Kind::failed:
      actions_.emplace_back(StopWatch{});
      return retry_or_end(now, notice.error);
  }
}

void PrefixFollower::advance(const std::vector<Event>& events) {
  for (const Event& event : events) digest_.apply(event);
  for (auto first = events.begin(); first != events.end();) {
    const std::int64_t revision = first->kv.mod_revision;
    const auto last = std::find_if(first, events.end(), [revision](const Event& event) {
      return event.kv.mod_revision != revision;
    });
    revision_ = std::max(revision_, revision);
    actions_.emplace_back(Advanced{revision_, {first, last}});
    first = last;
  }
}

void PrefixFollower::retry_or_end(Instant now, const Error& error) {
  if (is_transient(error.code)) {
    retry_at_ = now + refusal_.pause(now, error, backoff_.next());
    return;
  }
  problem_ = error;
  actions_.emplace_back(FollowFailed{error});
  const Duration pause = refusal_.pause(now, error, kPauseAfterFailure);
  retry_at_ = options_.retries_refusals ? now + pause : Instant::max();
  if (!options_.retries_refusals) phase_ = Phase::ended;
}

void PrefixFollower::note_answer(Instant when) {
  answered_at_ = std::max(answered_at_, when);
  if (std::exchange(problem_, std::nullopt)) probes_until_count_ = 0;
}

void PrefixFollower::schedule_probe(Instant now) {
  if (options_.probe_interval > Duration(0)) probe_at_ = now + options_.probe_interval;
}

void PrefixFollower::send_probe(Instant now, Probe probe) {
  probe_at_ = Instant::max();
  actions_.emplace_back(SendGet{++request_, probe.get, now + kRequestTimeout});
  probe_ = SentProbe{std::move(probe), revision_, now};
}

void PrefixFollower::sample_if_due(Instant now) {
  if (options_.detail == Detail::count || now < sample_at_) return;
  Probe sample = digest_.next_sample();
  const Duration per_byte = Duration(std::chrono::seconds(1)) / options_.sampled_bytes_per_s;
  sample_at_ = now + per_byte * static_cast<Duration::rep>(sample.bytes);
  send_probe(now, std::move(sample));
}

void PrefixFollower::on_probe(Instant now, const SentProbe& sent,
                              const Result<GetResult>& response) {
  schedule_probe(now);
  if (!response) {
    if (is_future_revision(response.error())) return reload(now);
    if (response.error().code == Errc::compacted) return;
    problem_ = response.error();
    probe_at_ = now + refusal_.pause(now, response.error(), kPauseAfterFailure);
    return;
  }
  note_answer(sent.sent_at);
  if (response->revision < sent.revision) return reload(now);
  const bool is_of_present = sent.probe.get.revision == 0;
  if (sent.probe.matches(*response)) {
    if (is_of_present && sent.probe.get.count_only) sample_if_due(now);
    return;
  }
  if (!is_of_present) return reload(now);
  if (mismatch_revision_ == revision_) {
    if (!options_.waits_for_watch) return reload(now);
    actions_.emplace_back(StopWatch{});
    retry_at_ = Instant::max();
    start_watch();
  }
  // The keys may differ only because some watch events have not arrived yet. To find out, repeat
  // the read at the last revision that the watch had delivered.
  mismatch_revision_ = sent.revision;
  probes_until_count_ = 0;
  Probe of_past = sent.probe;
  of_past.get.revision = sent.revision;
  send_probe(now, std::move(of_past));
}

void PrefixFollower::on_timer(Instant now) {
  if (now >= reload_at_) {
    reload_at_ = Instant::max();
    reload(now);
  }
  if (now >= retry_at_) {
    retry_at_ = Instant::max();
    if (phase_ != Phase::watching) {
      read_page(now);
    } else if (problem_ && options_.probe_interval == Duration(0)) {
      // The store has refused the watch and periodic reads are off, so reload to see any changes.
      reload(now);
    } else {
      start_watch();
    }
  }
  if (!is_watching() || now < probe_at_) return;
  const bool counts = --probes_until_count_ <= 0;
  if (counts) probes_until_count_ = digest_.size() / kKeysPerProbe;
  send_probe(now, counts ? digest_.count() : digest_.ping());
}

Instant PrefixFollower::timer() const {
  CONCLAVE_CHECK(phase_ != Phase::watching || (next_.kvs.empty() && !next_.gap),
                 "the caller hears of a load or a gap before the watch goes on");
  CONCLAVE_CHECK(!probe_ || phase_ == Phase::watching || phase_ == Phase::ended,
                 "a probe does not take the place of a page");
  CONCLAVE_CHECK(!probe_ || probe_at_ == Instant::max(), "one probe is under way at a time");
  return std::min({retry_at_, reload_at_, is_watching() ? probe_at_ : Instant::max()});
}

void PrefixFollower::pause() {
  if (phase_ != Phase::ended && !std::exchange(paused_, true)) actions_.emplace_back(StopWatch{});
}

void PrefixFollower::resume() {
  if (!std::exchange(paused_, false)) return;
  mismatch_revision_ = 0;
  start_watch();
}

}  // namespace conclave::machine
