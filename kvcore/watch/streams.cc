#include "conclave/watch/streams.h"

#include <algorithm>
#include <limits>
#include <utility>

#include "conclave/api/errors.h"
#include "conclave/mvcc/event_encoding.h"

namespace conclave::watch {
namespace {

using etcdserverpb::WatchCreateRequest;
using etcdserverpb::WatchResponse;

constexpr std::int64_t kNever = std::numeric_limits<std::int64_t>::max();  // a revision
constexpr std::size_t kRevisionsPerTake = 1000;
// Beside bytes, collect() charges per watcher and per event examined, wanted or not.
constexpr std::uint64_t kCostOfTake = 256;
constexpr std::uint64_t kCostOfEvent = 64;
constexpr std::uint64_t kCostOfCatchUp = kBytesPerCollect / 2;
constexpr std::size_t kRevisionsPerCatchUp = 250;
// While a client leaves this many answers unread, no more of its requests are taken.
constexpr std::size_t kAnswersMax = 64;
// A revision that makes more than this for a watcher is encoded in steps; see LongRevisions.
constexpr std::uint64_t kRevisionBytesAtOnce = 8 << 20;

// In a request, an empty key stands for the lowest one.
mvcc::WatchSpec spec_of(WatchCreateRequest& request) {
  mvcc::WatchSpec spec;
  spec.key = request.key().empty() ? std::string(1, '\0') : std::move(*request.mutable_key());
  spec.range_end = std::move(*request.mutable_range_end());
  spec.start_revision = request.start_revision();
  for (const int filter : request.filters()) {
    spec.no_put = spec.no_put || filter == WatchCreateRequest::NOPUT;
    spec.no_delete = spec.no_delete || filter == WatchCreateRequest::NODELETE;
  }
  spec.prev_kv = request.prev_kv();
  spec.progress_notify = request.progress_notify();
  spec.fragment = request.fragment();
  return spec;
}

}  // namespace

Streams::Streams(const mvcc::Store& store, Limits limits)
    : store_(store), limits_(limits), hub_(store, {.max_step_revisions = kRevisionsPerCatchUp}) {}

void Streams::activate(StreamId id, Stream& stream) {
  if (std::exchange(stream.active, true)) return;
  active_.push_back(id);
}

void Streams::open(StreamId stream, std::shared_ptr<api::ResponseRoom> room) {
  streams_[stream].room = std::move(room);
}

void Streams::close(StreamId stream) {
  if (remove_watchers(stream)) return;
  Stream& closed = streams_.at(stream);
  closed.unacknowledged = true;  // so that it gets no round
  closed.requests_taken = 0;
  closed.answers.clear();
  closing_.push_back(stream);
}

// Returns whether the stream is gone.
bool Streams::remove_watchers(StreamId id) {
  constexpr std::size_t kRemovedPerCollect = 4000;  // a few milliseconds
  const auto found = streams_.find(id);
  if (found == streams_.end()) return true;
  Stream& stream = found->second;
  for (; !stream.watchers.empty(); ++removed_) {
    if (removed_ >= kRemovedPerCollect) return false;
    remove(stream, stream.watchers.begin()->first);
  }
  streams_.erase(found);
  return true;
}

void Streams::go_on_closing() {
  while (!closing_.empty() && remove_watchers(closing_.front())) closing_.pop_front();
  removed_ = 0;
}

// The order of the checks is etcd's.
Result<void, std::string_view> Streams::check_creation(const Stream& stream, std::int64_t watch_id,
                                                       const WatchCreateRequest& request,
                                                       const mvcc::WatchSpec& spec) const {
  if (request.start_revision() < 0) return api::text_of(api::Refusal::compacted).text;
  if (mvcc::empty_range(spec.key, spec.range_end)) return api::kWatchEmptyRange;
  if (watch_id != 0 && stream.watchers.contains(watch_id)) return api::kWatchDuplicateId;
  if (stream.watchers.empty() && watching_streams_ >= limits_.streams_max) {
    return api::kWatchTooManyStreams;
  }
  if (stream.watchers.size() >= limits_.watchers_per_stream_max) return api::kWatchTooManyWatchers;
  const std::uint64_t key_bytes = key_bytes_ + spec.key.size() + spec.range_end.size();
  if (key_bytes > limits_.key_bytes_max) return api::kWatchTooLongKeys;
  return {};
}

// Counts a request of the stream, and returns that stream; null if it is closed.
Streams::Stream* Streams::take_request(StreamId id) {
  const auto found = streams_.find(id);
  if (found == streams_.end()) return nullptr;
  ++found->second.requests_taken;
  activate(id, found->second);
  return &found->second;
}

void Streams::refuse(StreamId stream_id, std::string_view reason) {
  if (Stream* stream = take_request(stream_id)) answer_refused(*stream, reason);
}

void Streams::answer_refused(Stream& stream, std::string_view reason) {
  WatchResponse refused;
  refused.mutable_header()->set_revision(store_.current_revision());
  refused.set_created(true);
  refused.set_canceled(true);
  refused.set_cancel_reason(std::string(reason));
  answer(stream, kNoWatchId, std::move(refused));
}

void Streams::create(StreamId stream_id, WatchCreateRequest request, Reader reader) {
  Stream* const found = take_request(stream_id);
  if (found == nullptr) return;
  Stream& stream = *found;
  if (!reader.user.empty()) stream.reader = std::make_unique<const Reader>(std::move(reader));
  std::int64_t watch_id = request.watch_id();
  mvcc::WatchSpec spec = spec_of(request);
  if (const auto allowed = check_creation(stream, watch_id, request, spec); !allowed) {
    return answer_refused(stream, allowed.error());
  }
  WatchResponse created;
  created.set_created(true);
  created.mutable_header()->set_revision(store_.current_revision());
  if (watch_id == 0) {
    while (stream.watchers.contains(stream.next_watch_id)) ++stream.next_watch_id;
    watch_id = stream.next_watch_id++;
  }
  answer(stream, watch_id, std::move(created));
  const mvcc::WatcherId watcher = next_watcher_++;
  if (stream.watchers.empty()) ++watching_streams_;
  stream.watchers.emplace(watch_id, watcher);
  Watcher& made = watchers_.emplace(watcher, Watcher{stream_id, watch_id, now_}).first->second;
  made.key_bytes = spec.key.size() + spec.range_end.size();
  key_bytes_ += made.key_bytes;
  stream.watchers_bytes += api::watcher_bytes(made.key_bytes);
  limit_pending();
  if (spec.progress_notify) set_progress_due(watcher, made, now_ + progress_interval_);
  if (spec.start_revision > store_.current_revision()) {
    stream.not_begun.emplace(spec.start_revision, watch_id);
  }
  hub_.add(watcher, std::move(spec));
}

void Streams::answer(Stream& stream, std::int64_t watch_id, WatchResponse response) {
  stream.answers.push_back({watch_id, std::move(response), nullptr});
}

void Streams::cancel(StreamId stream_id, std::int64_t watch_id) {
  Stream* const stream = take_request(stream_id);
  if (stream != nullptr && stream->watchers.contains(watch_id)) end_watcher(*stream, watch_id, "");
}

void Streams::end_watcher(Stream& stream, std::int64_t watch_id, std::string reason) {
  remove(stream, watch_id);
  WatchResponse canceled;
  canceled.set_canceled(true);
  canceled.set_cancel_reason(std::move(reason));
  canceled.mutable_header()->set_revision(store_.current_revision());
  answer(stream, watch_id, std::move(canceled));
}

void Streams::cancel_if(const ReasonToCancel& reason_to_cancel) {
  const Reader nobody;
  for (auto& [id, stream] : streams_) {
    for (auto next = stream.watchers.begin(); next != stream.watchers.end();) {
      const auto [watch_id, watcher] = *next++;
      const mvcc::WatchSpec* spec = hub_.spec(watcher);
      if (spec == nullptr) continue;  // a compaction has cancelled it
      std::string reason = reason_to_cancel(stream.reader ? *stream.reader : nobody, *spec);
      if (reason.empty()) continue;
      end_watcher(stream, watch_id, std::move(reason));
      activate(id, stream);
    }
  }
}

void Streams::remove(Stream& stream, std::int64_t watch_id) {
  const auto found = stream.watchers.find(watch_id);
  if (found == stream.watchers.end()) return;
  const mvcc::WatchSpec* spec = hub_.spec(found->second);
  stream.not_begun.erase({spec != nullptr ? spec->start_revision : kNever, watch_id});
  hub_.remove(found->second);
  const auto watcher = watchers_.find(found->second);
  progress_due_.erase({watcher->second.progress_due, found->second});
  key_bytes_ -= watcher->second.key_bytes;
  stream.watchers_bytes -= api::watcher_bytes(watcher->second.key_bytes);
  watchers_.erase(watcher);
  stream.watchers.erase(found);
  if (stream.watchers.empty()) --watching_streams_;
  limit_pending();
}

void Streams::acknowledge(StreamId stream_id) {
  const auto found = streams_.find(stream_id);
  if (found == streams_.end()) return;
  Stream& stream = found->second;
  stream.unacknowledged = false;
  const bool waits = !stream.answers.empty() || !stream.ready.empty() || stream.progress_wanted;
  if (waits) activate(stream_id, stream);
}

std::uint64_t Streams::held_bytes(const Stream& stream) {
  std::uint64_t bytes = stream.watchers_bytes + stream.answers.size() * sizeof(Answer);
  // Fragments are the only long answers. Their bytes are divided among those who share them.
  for (const Answer& answer : stream.answers) {
    if (answer.body == nullptr) continue;
    bytes += answer.body->size() / static_cast<std::uint64_t>(answer.body.use_count());
  }
  return bytes;
}

// The hub has a list of revisions for each watcher whose client is behind. The more watchers there
// are, the sooner one of them falls back to reading from the store instead.
void Streams::limit_pending() {
  constexpr std::size_t kPendingOfAll = 4 << 20;
  constexpr std::size_t kPendingMin = 4;
  hub_.set_max_pending_revisions(std::clamp(kPendingOfAll / (watchers_.size() + 1), kPendingMin,
                                            mvcc::WatchHubOptions().max_pending_revisions));
}

std::uint64_t Streams::round_bytes() const {
  const std::uint64_t share =
      limits_.bytes_of_all_rounds / std::max<std::size_t>(1, streams_.size());
  return std::clamp(share, std::min(limits_.round_bytes_min, limits_.round_bytes),
                    limits_.round_bytes);
}

void Streams::collect(const HeaderBase& header, Instant now, std::vector<Delivery>& out) {
  header_ = header;
  collecting_at_ = now;
  go_on_closing();
  if (throttle_.allows_read(now)) let_held_go_on();
  for (const mvcc::WatcherId id : hub_.take_ready()) {
    const auto watcher = watchers_.find(id);
    if (watcher == watchers_.end()) continue;
    Stream& stream = streams_.at(watcher->second.stream);
    stream.ready.push_back(id);
    activate(watcher->second.stream, stream);
  }
  // Serve the streams round-robin: those that this call does not reach come first in the next one.
  std::size_t turns = active_.size();
  for (spent_bytes_ = 0; turns > 0 && spent_bytes_ < kBytesPerCollect; --turns) {
    const StreamId id = active_.front();
    active_.pop_front();
    const auto found = streams_.find(id);
    if (found != streams_.end()) collect_stream(id, found->second, out);
  }
}

bool Streams::is_full(const Round& round) const {
  return round.delivery.batch.messages.size() >= limits_.round_responses ||
         round.bytes >= round.bytes_max;
}

void Streams::collect_stream(StreamId id, Stream& stream, std::vector<Delivery>& out) {
  stream.active = false;
  Round round{stream, {id, {}}, round_bytes()};
  bool can_go_on = false;  // without waiting until history may be read
  if (!stream.unacknowledged) {
    while (!is_full(round) && !stream.answers.empty()) {
      Answer answer = std::move(stream.answers.front());
      stream.answers.pop_front();
      if (answer.body) {
        send(round, {answer.watch_id, std::move(answer.body)});
      } else {
        const std::int64_t revision = answer.response.header().revision();
        send(round, encode(answer.watch_id, answer.response, revision));
      }
    }
    while (!is_full(round) && !stream.ready.empty() && spent_bytes_ < kBytesPerCollect) {
      if (!hold_back(round)) take(round);
    }
    can_go_on = !stream.ready.empty();
    stream.ready.append_range(round.held);
    if (stream.progress_wanted && stream.ready.empty() && !is_full(round)) {
      answer_progress_request(round);
    }
  }
  if (stream.answers.size() < kAnswersMax) {
    round.delivery.batch.requests_taken = std::exchange(stream.requests_taken, 0);
  }
  if (!round.delivery.batch.messages.empty()) {
    stream.unacknowledged = true;
  } else if (!stream.unacknowledged && !stream.ready.empty()) {
    if (can_go_on) {
      activate(id, stream);
    } else if (!std::exchange(stream.held, true)) {
      held_.push_back(id);
    }
  }
  if (round.delivery.batch.messages.empty() && round.delivery.batch.requests_taken == 0) return;
  round.delivery.batch.held_bytes = held_bytes(stream);
  out.push_back(std::move(round.delivery));
}

void Streams::send(Round& round, api::WatchMessage message) {
  round.bytes += message.body->size();
  round.delivery.batch.messages.push_back(std::move(message));
}

// Moves the throttled streams to the front of the queue, so that the active ones cannot starve them
// of history reads.
void Streams::let_held_go_on() {
  for (; !held_.empty(); held_.pop_back()) {
    const auto found = streams_.find(held_.back());
    if (found == streams_.end()) continue;
    found->second.held = false;
    if (!std::exchange(found->second.active, true)) active_.push_front(held_.back());
  }
}

// Returns true if the next watcher must wait until history may be read, and puts it aside. Other
// watchers of the stream then go first.
bool Streams::hold_back(Round& round) {
  std::deque<mvcc::WatcherId>& ready = round.stream.ready;
  if (throttle_.allows_read(collecting_at_) || !hub_.needs_storage(ready.front())) return false;
  round.held.push_back(ready.front());
  ready.pop_front();
  spent_bytes_ += kCostOfEvent;
  return true;
}

// Takes the events for the next watcher, and sends as many as the round has room for.
void Streams::take(Round& round) {
  Stream& stream = round.stream;
  const mvcc::WatcherId id = stream.ready.front();
  stream.ready.pop_front();
  const auto watcher = watchers_.find(id);
  if (watcher == watchers_.end()) return;  // cancelled since it was added to the list
  const std::uint64_t bytes_before = round.bytes;
  mvcc::WatchDelivery taken = hub_.take(id, kRevisionsPerTake, round.bytes_max - round.bytes);
  throttle_.charge(taken, collecting_at_);
  spent_bytes_ += taken.revisions_read > 0 ? kCostOfCatchUp : kCostOfTake;
  spent_bytes_ += taken.events_examined * kCostOfEvent;
  const std::int64_t watch_id = watcher->second.watch_id;
  if (taken.compact_revision != 0) {
    WatchResponse canceled;
    canceled.set_canceled(true);
    canceled.set_compact_revision(taken.compact_revision);
    send(round, encode(watch_id, canceled, 0));
    progress_due_.erase({watcher->second.progress_due, id});
    // As in etcd, the watch id stays in use until the client also cancels the watcher. The server
    // responds to that request as usual.
    stream.not_begun.emplace(kNever, watch_id);
    return;
  }
  bool more = taken.more;
  if (taken.long_revision != 0 && !take_long(round, id, taken.long_revision)) {
    stream.roomless.push_back(id);
    postponed_.insert(round.delivery.stream);
    return;
  }
  if (!taken.pieces.empty()) {
    watcher->second.last_sent = now_;
    const mvcc::WatchSpec* spec = hub_.spec(id);
    const std::size_t sent = send_pieces(round, watch_id, *spec, taken);
    if (sent < taken.pieces.size()) {
      hub_.give_back(id, taken.pieces[sent].events->revision);
      more = true;
    }
  }
  spent_bytes_ += round.bytes - bytes_before;
  if (more) stream.ready.push_back(id);
}

// Returns how many of the pieces were sent. If the next piece is too long to be encoded at once,
// the hub reports it as long from now on.
std::size_t Streams::send_pieces(Round& round, std::int64_t watch_id, const mvcc::WatchSpec& spec,
                                 const mvcc::WatchDelivery& taken) {
  if (ResponseCache::Body same = spec.fragment ? nullptr : cache_.find(spec, header_, taken)) {
    send(round, {watch_id, std::move(same)});
    return taken.pieces.size();
  }
  std::size_t sent = 0;
  while (sent < taken.pieces.size() && !is_full(round)) {
    mvcc::EncodedEvents events;
    const std::size_t end = gather(taken, sent, spec, round.bytes_max, events);
    WatchResponse response;
    if (end == sent) {
      hub_.mark_long(round.stream.watchers.at(watch_id), taken.pieces[sent].events->revision);
      spent_bytes_ += kRevisionBytesAtOnce;
      return sent;
    }
    const std::int64_t revision = header_revision(taken, taken.pieces[end - 1]);
    if (spec.fragment && events.bytes.size() > limits_.fragment_bytes) {
      send_fragments(round, watch_id, revision, events);
    } else {
      const api::WatchMessage message = encode(watch_id, response, revision, events.bytes);
      const bool complete = sent == 0 && end == taken.pieces.size();
      if (complete && !spec.fragment) cache_.add(spec, header_, taken, message.body);
      send(round, message);
    }
    sent = end;
  }
  return sent;
}

// Joins the pieces from `begin` on that fit into one response: at least one, unless that one is too
// large. Returns the index of the piece with which the next response begins.
std::size_t Streams::gather(const mvcc::WatchDelivery& taken, std::size_t begin,
                            const mvcc::WatchSpec& spec, std::uint64_t bytes_wanted,
                            mvcc::EncodedEvents& events) const {
  const std::uint64_t bytes_max =
      std::min(kRevisionBytesAtOnce, spec.fragment ? UINT64_MAX : limits_.response_bytes_max);
  std::size_t at = begin;
  for (; at < taken.pieces.size(); ++at) {
    const mvcc::SharedEncoding next =
        mvcc::encode_events(taken.pieces[at], spec, store_, bytes_max);
    const std::uint64_t bytes = events.bytes.size() + next->bytes.size();
    if (next->bytes.size() > bytes_max) break;
    if (at > begin && (events.bytes.size() >= bytes_wanted || bytes > bytes_max)) break;
    const std::size_t offset = events.bytes.size();
    events.bytes += next->bytes;
    for (const std::size_t end : next->ends) events.ends.push_back(offset + end);
  }
  return at;
}

// Sends a large response in fragments, to a watcher that asked for them. All but the last are
// marked.
void Streams::send_fragments(Round& round, std::int64_t watch_id, std::int64_t revision,
                             const mvcc::EncodedEvents& events) {
  std::size_t begin = 0;
  for (std::size_t i = 0; i < events.ends.size(); ++i) {
    const bool last = i + 1 == events.ends.size();
    if (!last && events.ends[i + 1] - begin <= limits_.fragment_bytes) continue;
    WatchResponse response;
    response.set_fragment(!last);
    const auto part = std::string_view(events.bytes).substr(begin, events.ends[i] - begin);
    api::WatchMessage message = encode(watch_id, response, revision, part);
    if (is_full(round)) {
      round.stream.answers.push_back({watch_id, {}, std::move(message.body)});
    } else {
      send(round, std::move(message));
    }
    begin = events.ends[i];
  }
}

api::WatchMessage Streams::encode(std::int64_t watch_id, WatchResponse& response,
                                  std::int64_t revision, std::string_view events) const {
  etcdserverpb::ResponseHeader& header = *response.mutable_header();
  header.set_cluster_id(header_.cluster_id);
  header.set_member_id(header_.member_id);
  header.set_raft_term(header_.raft_term);
  header.set_revision(revision);
  auto body = std::make_shared<std::string>();
  body->reserve(response.ByteSizeLong() + events.size());
  response.AppendToString(body.get());
  body->append(events);
  return {watch_id, std::move(body)};
}

}  // namespace conclave::watch
