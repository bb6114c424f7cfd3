#include "conclave/machine/mirror.h"

#include <algorithm>
#include <utility>

namespace conclave::machine {

Mirror::Mirror(MirrorOptions options)
    : options_(std::move(options)),
      resuming_(options_.after != 0),
      load_revision_(options_.after) {}

void Mirror::start(Instant now) {
  load(now);
}

void Mirror::on_cluster(Instant now, std::uint64_t cluster_id) {
  if (cluster_id == 0 || cluster_id == options_.cluster_id) return;
  if (std::exchange(options_.cluster_id, cluster_id) != 0) reload(now);
}

void Mirror::load(Instant now) {
  loading_ = true;
  retry_at_ = Instant::max();
  Get get;
  // The first key after the last one of the page before.
  get.key = loaded_.empty() ? options_.key : loaded_.back().key + '\0';
  get.range_end = options_.range_end;
  get.limit = options_.page_size;
  get.revision = load_revision_;
  get.count_only = resuming_ && options_.known_keys.has_value();
  actions_.emplace_back(SendGet{++request_, std::move(get), now + kRequestTimeout});
}

void Mirror::load_anew(Instant now) {
  resuming_ = false;
  load_revision_ = 0;
  loaded_.clear();
  load(now);
}

void Mirror::on_get(Instant now, std::uint64_t request, const Result<GetResult>& answer) {
  if (request != request_ || !loading_ || failed_) return;
  if (!answer) {
    const Error& error = answer.error();
    if (load_revision_ != 0 && (error.code == Errc::compacted || is_future_revision(error))) {
      if (resuming_) gap_ = true;
      return load_anew(now);
    }
    if (!is_transient(error.code)) return fail(error);
    retry_at_ = now + backoff_.next();
    return;
  }
  backoff_.reset();
  if (resuming_ && options_.known_keys && *options_.known_keys != answer->count) {
    return reload(now);
  }
  if (load_revision_ == 0) load_revision_ = answer->revision;
  loaded_.insert(loaded_.end(), answer->kvs.begin(), answer->kvs.end());
  if (answer->more && !answer->kvs.empty()) return load(now);
  loading_ = false;
  revision_ = load_revision_;
  actions_.emplace_back(Loaded{revision_, std::exchange(loaded_, {}),
                               std::exchange(resuming_, false), std::exchange(gap_, false)});
  watch_on();
}

void Mirror::watch_on() {
  if (paused_ || failed_ || loading_) return;
  Watch watch;
  watch.key = options_.key;
  watch.range_end = options_.range_end;
  watch.start_revision = revision_ + 1;
  watch.seen_revision = revision_;
  actions_.emplace_back(StartWatch{{}, std::move(watch)});
}

void Mirror::on_watch(Instant now, const WatchNotice& notice) {
  if (paused_ || failed_ || loading_) return;
  switch (notice.kind) {
    case WatchNotice::Kind::created:
      return;
    case WatchNotice::Kind::progress:
      revision_ = std::max(revision_, notice.revision);
      return;
    case WatchNotice::Kind::events:
      return advance(notice.events);
    case WatchNotice::Kind::compacted:
      gap_ = true;
      actions_.emplace_back(StopWatch{});
      return load_anew(now);
    case WatchNotice::Kind::failed:
      actions_.emplace_back(StopWatch{});
      if (!is_transient(notice.error.code)) return fail(notice.error);
      retry_at_ = now + backoff_.next();
      return;
  }
}

void Mirror::advance(const std::vector<Event>& events) {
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

void Mirror::pause() {
  if (paused_ || failed_) return;
  paused_ = true;
  actions_.emplace_back(StopWatch{});
}

void Mirror::resume() {
  if (!paused_) return;
  paused_ = false;
  watch_on();
}

void Mirror::reload(Instant now) {
  if (failed_) return;
  gap_ = true;
  if (!loading_) actions_.emplace_back(StopWatch{});
  load_anew(now);
}

void Mirror::on_timer(Instant now) {
  if (failed_ || now < retry_at_) return;
  retry_at_ = Instant::max();
  if (loading_) return load(now);
  watch_on();
}

void Mirror::fail(Error error) {
  failed_ = true;
  retry_at_ = Instant::max();
  actions_.emplace_back(MirrorFailed{std::move(error)});
}

std::vector<MirrorAction> Mirror::take_actions() {
  return std::exchange(actions_, {});
}

}  // namespace conclave::machine
