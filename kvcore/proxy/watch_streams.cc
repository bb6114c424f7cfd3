#include "conclave/proxy/watch_streams.h"

#include <algorithm>
#include <utility>

#include "conclave/client/core/verdict.h"

namespace conclave::proxy {

using etcdserverpb::ResponseHeader;
using etcdserverpb::WatchCreateRequest;
using etcdserverpb::WatchResponse;

WatchStreams::WatchStreams(const Upstream& upstream, SharedWatches::CallerOf caller_of,
                           const SharedLimits& shared, const StreamLimits& limits, Caches& caches,
                           Clients& clients)
    : limits_(limits),
      caches_(caches),
      clients_(clients),
      watches_(upstream, std::move(caller_of), shared, *this) {}

WatchStreams::~WatchStreams() = default;

void WatchStreams::open(StreamId id, std::string token) {
  Stream& stream = streams_[id];
  stream.id = id;
  stream.token = std::move(token);
}

void WatchStreams::close(StreamId id) {
  const auto found = streams_.find(id);
  if (found == streams_.end()) return;
  Stream& stream = found->second;
  for (Request& request : stream.requests) {
    if (request.watcher != nullptr) watches_.remove(*request.watcher);
  }
  for (const auto& [watch_id, watcher] : stream.watchers) watches_.remove(*watcher);
  watcher_count_ -= stream.watchers.size();
  questions_.erase(stream.question);
  streams_.erase(found);
}

void WatchStreams::create(StreamId id, const WatchCreateRequest& request) {
  Stream* stream = find(id);
  if (stream == nullptr) return;
  auto watcher = std::make_unique<ClientWatcher>();
  watcher->stream = stream;
  watcher->watch_id = request.watch_id();
  watcher->next_revision = watcher->start_revision = request.start_revision();
  watcher->wants_progress = request.progress_notify();
  watcher->wants_fragments = request.fragment();
  for (const int filter : request.filters()) {
    watcher->filter.no_put |= filter == WatchCreateRequest::NOPUT;
    watcher->filter.no_delete |= filter == WatchCreateRequest::NODELETE;
  }
  stream->key_bytes_max =
      std::max(stream->key_bytes_max, request.key().size() + request.range_end().size());
  ClientWatcher& added = *watcher;
  stream->requests.push_back({Request::Kind::create, 0, std::move(watcher)});
  watches_.add(added, {.token = stream->token,
                       .key = request.key(),
                       .range_end = request.range_end(),
                       .prev_kv = request.prev_kv(),
                       .starts_below_zero = request.start_revision() < 0});
}

void WatchStreams::cancel(StreamId id, std::int64_t watch_id) {
  Stream* stream = find(id);
  if (stream == nullptr) return;
  stream->requests.push_back({Request::Kind::cancel, watch_id});
  activate(*stream);
  on_settled();
}

void WatchStreams::request_progress(StreamId id) {
  Stream* stream = find(id);
  if (stream == nullptr) return;
  stream->requests.push_back({Request::Kind::progress});
  activate(*stream);
  on_settled();
}

void WatchStreams::acknowledge(StreamId id) {
  Stream* stream = find(id);
  if (stream == nullptr) return;
  stream->is_unacknowledged = false;
  activate(*stream);
  on_settled();
}

void WatchStreams::tick() {
  watches_.tick();
  if (watches_.check_served() != api::Refusal::unhealthy) return;
  while (!streams_.empty()) {
    const StreamId id = streams_.begin()->first;
    close(id);
    clients_.end(id, api::Refusal::unhealthy);
  }
}

WatchStreams::Stream* WatchStreams::find(StreamId id) {
  const auto found = streams_.find(id);
  return found == streams_.end() ? nullptr : &found->second;
}

void WatchStreams::activate(Stream& stream) {
  if (!std::exchange(stream.is_active, true)) active_.push_back(stream.id);
}

void WatchStreams::on_created(Watcher& watcher, const ResponseHeader& header) {
  caches_.note(header);
  auto& created = static_cast<ClientWatcher&>(watcher);
  created.created.emplace().set_created(true);
  *created.created->mutable_header() = header;
  activate(*created.stream);
}

void WatchStreams::on_response(const WatchResponse& response) {
  caches_.note(response.header());
  for (const auto& event : response.events()) {
    caches_.reads.note(event.kv().key(), {}, event.kv().mod_revision());
  }
}

void WatchStreams::on_events(Watcher& watcher) {
  auto& ready = static_cast<ClientWatcher&>(watcher);
  if (!ready.is_announced || std::exchange(ready.is_ready, true)) return;
  ready.stream->ready.push_back(&ready);
  activate(*ready.stream);
}

void WatchStreams::on_progress(Watcher& watcher, const ResponseHeader& header) {
  const auto& informed = static_cast<ClientWatcher&>(watcher);
  Stream& stream = *informed.stream;
  // Sends no notification while the client has not read the last responses, so that they do not
  // pile up.
  if (!informed.wants_progress || !informed.is_announced || stream.is_unacknowledged) return;
  if (informed.start_revision > header.revision()) return;
  WatchResponse response;
  *response.mutable_header() = header;
  answer(stream, informed.watch_id, std::move(response));
}

void WatchStreams::on_end(Watcher& watcher, StoreWatch::End end, const WatchResponse& response) {
  if (end == StoreWatch::End::replaced) caches_.reset(response.header());
  caches_.note(response.header());
  auto& ended = static_cast<ClientWatcher&>(watcher);
  Stream& stream = *ended.stream;
  const client::Fate fate = client::judge_text(response.cancel_reason()).fate;
  const bool is_token_rejected = fate == client::Fate::token_rejected;
  if (is_token_rejected) caches_.logins.forget(stream.token);
  // Ends the stream as if the server that knew the token had stopped. Clients then log in again and
  // resume.
  if (end == StoreWatch::End::token_lost || (is_token_rejected && ended.is_announced)) {
    ending_.push_back(stream.id);
  }
  if (response.created() && !ended.is_announced) {
    ended.created = response;
  } else {
    // The store may have refused to create a replacement watch. Report that as a plain
    // cancellation, since the client expects only one `created` response.
    ended.canceled = response;
    ended.canceled->clear_created();
    if (ended.is_announced) tell_end(ended);  // may destroy the watcher
  }
  activate(stream);
}

void WatchStreams::on_answer(std::uint64_t question, const ResponseHeader& header) {
  caches_.note(header);
  const auto found = questions_.find(question);
  if (found == questions_.end()) return;
  Stream& stream = streams_.at(found->second);
  stream.revision = std::min(stream.revision, header.revision());
  if (--stream.missing > 0) return;
  questions_.erase(found);
  activate(stream);
}

void WatchStreams::on_settled() {
  while (!active_.empty() || !ending_.empty()) {
    for (const StreamId id : std::exchange(ending_, {})) {
      if (find(id) == nullptr) continue;
      close(id);
      clients_.end(id, api::Refusal::stopped);
    }
    for (const StreamId id : std::exchange(active_, {})) {
      Stream* stream = find(id);
      if (stream == nullptr) continue;
      stream->is_active = false;
      carry_out(*stream);
      collect(*stream);
    }
  }
}

void WatchStreams::answer(Stream& stream, std::int64_t watch_id, WatchResponse response) {
  response.clear_watch_id();
  stream.answers.push_back(
      {watch_id, std::make_shared<const std::string>(response.SerializeAsString())});
  activate(stream);
}

void WatchStreams::carry_out(Stream& stream) {
  while (!stream.requests.empty()) {
    Request& first = stream.requests.front();
    if (first.kind == Request::Kind::create && !first.watcher->created) return;
    Request request = std::move(first);
    stream.requests.pop_front();
    ++stream.requests_taken;
    switch (request.kind) {
      case Request::Kind::create:
        finish_creation(stream, std::move(request.watcher));
        break;
      case Request::Kind::cancel:
        finish_cancellation(stream, request.watch_id);
        break;
      case Request::Kind::progress:
        // Progress is reported for the watchers that exist now.
        stream.former_revision = 0;
        if (!stream.watchers.empty()) ask_progress(stream);
        break;
    }
  }
}

void WatchStreams::finish_creation(Stream& stream, WatcherPointer pointer) {
  ClientWatcher& watcher = *pointer;
  WatchResponse response = std::move(*watcher.created);
  watcher.created.reset();
  const auto refuse = [&](std::string_view reason) {
    watches_.remove(watcher);
    response.set_canceled(true);
    if (!reason.empty()) response.set_cancel_reason(std::string(reason));
    if (!response.has_header()) *response.mutable_header() = caches_.header();
    answer(stream, /*watch_id=*/-1, std::move(response));
  };
  if (response.canceled()) return refuse({});
  const std::int64_t asked_id = watcher.watch_id;
  if (asked_id != 0 && stream.watchers.contains(asked_id)) return refuse(api::kWatchDuplicateId);
  if (stream.watchers.size() >= limits_.watchers_per_stream_max) {
    return refuse(api::kWatchTooManyWatchers);
  }
  if (asked_id == 0) {
    while (stream.watchers.contains(stream.next_watch_id)) ++stream.next_watch_id;
    watcher.watch_id = stream.next_watch_id++;
  }
  watcher.is_announced = true;
  stream.watchers.emplace(watcher.watch_id, std::move(pointer));
  ++watcher_count_;
  answer(stream, watcher.watch_id, std::move(response));
  if (watcher.canceled) return tell_end(watcher);
  on_events(watcher);  // events may have arrived meanwhile
}

void WatchStreams::finish_cancellation(Stream& stream, std::int64_t watch_id) {
  const auto found = stream.watchers.find(watch_id);
  if (found == stream.watchers.end()) return;
  forget(*found->second);
  WatchResponse canceled;
  canceled.set_canceled(true);
  *canceled.mutable_header() = caches_.header();
  answer(stream, watch_id, std::move(canceled));
}

// Tells the client of a watcher that the store has cancelled.
void WatchStreams::tell_end(ClientWatcher& watcher) {
  Stream& stream = *watcher.stream;
  const bool is_compacted = watcher.canceled->compact_revision() > 0;
  answer(stream, watcher.watch_id, std::move(*watcher.canceled));
  watcher.canceled.reset();
  // As in etcd, a compacted watcher keeps its watch id until the client cancels it, and the client
  // gets a response to that cancellation.
  if (!is_compacted) forget(watcher);
}

void WatchStreams::forget(ClientWatcher& watcher) {
  watches_.remove(watcher);
  Stream& stream = *watcher.stream;
  if (watcher.is_ready) std::erase(stream.ready, &watcher);
  stream.watchers.erase(watcher.watch_id);
  --watcher_count_;
}

void WatchStreams::ask_progress(Stream& stream) {
  questions_.erase(stream.question);
  stream.question = ++last_question_;
  stream.wants_progress = true;
  stream.missing = 0;
  stream.revision = INT64_MAX;
  for (const auto& [id, watcher] : stream.watchers) {
    if (watches_.ask_progress(*watcher, stream.question)) ++stream.missing;
  }
  if (stream.missing > 0) questions_.emplace(stream.question, stream.id);
}

void WatchStreams::answer_progress(Stream& stream, api::WatchBatch& batch) {
  stream.wants_progress = false;
  for (const auto& [id, watcher] : stream.watchers) {
    // As in etcd, the request gets no answer while a watcher's start revision is in the future, or
    // after a watcher was cancelled by a compaction.
    if (watcher->start_revision > stream.revision && stream.revision > 0) return;
    if (watches_.has_all(*watcher, stream.revision)) continue;
    // The watcher is behind the reported revision or ahead of it, so request progress again. Give
    // up if it is ahead and the revision has stopped advancing: the store's member is stuck.
    const bool is_stuck = stream.revision <= std::exchange(stream.former_revision, stream.revision);
    const bool waits_for_more = watcher->next_revision <= stream.revision + 1;
    const bool asks_again = watcher->shared != nullptr && (waits_for_more || !is_stuck);
    if (asks_again || stream.revision == 0) ask_progress(stream);
    return;
  }
  WatchResponse response;
  *response.mutable_header() = caches_.header();
  response.mutable_header()->set_revision(stream.revision);
  batch.messages.push_back({-1, std::make_shared<const std::string>(response.SerializeAsString())});
}

void WatchStreams::collect(Stream& stream) {
  api::WatchBatch batch;
  std::uint64_t bytes = 0;
  const auto is_full = [&] {
    return batch.messages.size() >= limits_.round_responses || bytes >= limits_.round_bytes;
  };
  if (!stream.is_unacknowledged) {
    while (!is_full() && !stream.answers.empty()) {
      bytes += stream.answers.front().body->size();
      batch.messages.push_back(std::move(stream.answers.front()));
      stream.answers.pop_front();
    }
    while (!is_full() && !stream.ready.empty()) {
      ClientWatcher& watcher = *stream.ready.front();
      stream.ready.pop_front();
      watcher.is_ready = false;
      if (take_events(watcher, batch, bytes) || std::exchange(watcher.is_ready, true)) continue;
      stream.ready.push_front(&watcher);
    }
    const bool has_told_all = stream.answers.empty() && stream.ready.empty();
    if (stream.wants_progress && stream.missing == 0 && has_told_all && !is_full()) {
      answer_progress(stream, batch);
    }
  }
  // While a client leaves this many answers unread, the proxy takes no further requests from it.
  constexpr std::size_t kAnswersMax = 64;
  if (stream.answers.size() < kAnswersMax) {
    batch.requests_taken = std::exchange(stream.requests_taken, 0);
  }
  if (!batch.messages.empty()) stream.is_unacknowledged = true;
  if (batch.messages.empty() && batch.requests_taken == 0) return;
  batch.held_bytes = stream.watchers.size() * api::watcher_bytes(stream.key_bytes_max);
  clients_.deliver(stream.id, std::move(batch));
}

// Adds the watcher's events to the round. False: the round is full, and there may be more events.
bool WatchStreams::take_events(ClientWatcher& watcher, api::WatchBatch& batch,
                               std::uint64_t& bytes) {
  while (batch.messages.size() < limits_.round_responses && bytes < limits_.round_bytes) {
    const SharedWatches::Next next = watches_.next(watcher);
    if (next.batch == nullptr) return true;
    const EventBatch::Body body = next.batch->body(watcher.filter, next.from);
    if (body == nullptr) continue;
    bytes += body->size();
    if (!watcher.wants_fragments) {
      batch.messages.push_back({watcher.watch_id, body});
      continue;
    }
    for (const EventBatch::Body& fragment : fragments_of(body, limits_.fragment_bytes)) {
      batch.messages.push_back({watcher.watch_id, fragment});
    }
  }
  return false;
}

}  // namespace conclave::proxy
