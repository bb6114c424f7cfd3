#include "conclave/watch/long_revisions.h"

#include <algorithm>
#include <utility>

#include "conclave/watch/streams.h"

namespace conclave::watch {
namespace {

constexpr mvcc::WalkBudget kLittleOfRevision{.work = 512, .bytes = 64 << 10};
constexpr mvcc::WalkBudget kStepOfRevision{.work = 16'384, .bytes = 2 << 20};

bool gets_the_same(const mvcc::WatchSpec& left, const mvcc::WatchSpec& right) {
  return left.key == right.key && left.range_end == right.range_end &&
         left.no_put == right.no_put && left.no_delete == right.no_delete &&
         left.prev_kv == right.prev_kv && left.fragment == right.fragment;
}

}  // namespace

LongRevisions::Making::Making(const mvcc::Store& store, const Wanted& wanted)
    : walk(store, wanted.revision, wanted.spec),
      header(wanted.header),
      bytes_max(wanted.bytes_max) {}

std::shared_ptr<const LongRevisions::Responses> LongRevisions::step(const Wanted& wanted,
                                                                    std::size_t skips_max,
                                                                    mvcc::WalkBudget& budget) {
  was_asked_ = true;
  lacks_room_ = false;
  if (fetched_.revision == wanted.revision && gets_the_same(fetched_.spec, wanted.spec)) {
    if (auto shared = share_fetched()) return shared;
  }
  if (making_ && making_->walk.revision() < store_.compact_revision()) drop_making();
  bool is_own = making_ && making_->walk.revision() == wanted.revision &&
                gets_the_same(making_->walk.spec(), wanted.spec);
  if (!is_own) {
    Making own(store_, wanted);
    mvcc::WalkBudget little = kLittleOfRevision;
    advance(own, little);
    budget.take(kLittleOfRevision.work - little.work);
    if (own.is_done) return own.responses;
    is_own = !making_ || (making_->is_done && ++making_->passed_over > skips_max);
    if (is_own) {
      drop_making();
      making_.emplace(std::move(own));
    }
  }
  if (!making_) return nullptr;
  Making& making = *making_;
  if (!making.is_done) {
    lacks_room_ = !find_room(making, wanted.room);
    if (lacks_room_) return nullptr;
    making.measuring ? measure(making, budget) : advance(making, budget);
    if (room_ != nullptr) room_->grew(making.byte_count(), false);
  }
  if (!is_own || !making.is_done) return nullptr;
  charge_to(wanted.room);
  if (room_ != nullptr) std::exchange(room_, nullptr)->grew(making.byte_count(), true);
  std::shared_ptr<const Responses> responses = std::move(making.responses);
  making_.reset();
  const Bodies& bodies = responses->bodies;
  fetched_ = {wanted.revision,
              wanted.spec,
              {bodies.begin(), bodies.end()},
              bodies.size() > 1 ? bodies : Bodies()};
  return responses;
}

// Stays in the room that it has for as long as it may grow there.
bool LongRevisions::find_room(const Making& making,
                              const std::shared_ptr<api::ResponseRoom>& room) {
  using Verdict = api::ResponseRoom::Verdict;
  if (making.measuring || (room_ != nullptr && room_->ask() == Verdict::go)) return true;
  if (room != nullptr && room->ask() != Verdict::go) return false;
  charge_to(room);
  return true;
}

void LongRevisions::charge_to(const std::shared_ptr<api::ResponseRoom>& room) {
  if (room_ != nullptr && room_ != room) room_->start_over();
  room_ = room;
}

void LongRevisions::drop_making() {
  charge_to(nullptr);
  making_.reset();
}

// Null if a part of the responses is freed.
std::shared_ptr<const LongRevisions::Responses> LongRevisions::share_fetched() {
  if (fetched_.bodies.empty()) return nullptr;
  auto responses = std::make_shared<Responses>();
  for (const auto& body : fetched_.bodies) {
    if (responses->bodies.emplace_back(body.lock()) == nullptr) return nullptr;
  }
  fetched_.was_taken = true;
  return responses;
}

// A response that doubled as it grew would be copied in one step, and be in memory twice.
void LongRevisions::measure(Making& making, mvcc::WalkBudget& budget) {
  if (!making.measuring) return;
  mvcc::EncodedEvents events;
  const bool is_measured = making.measuring->step(budget, events);
  making.measured_bytes += events.bytes.size();
  if (making.measured_bytes > making.bytes_max) {
    *making.responses = {{}, true};
    std::string().swap(making.events.bytes);
    making.is_done = true;
  } else if (is_measured) {
    making.measuring.reset();
    making.events.bytes.reserve(making.measured_bytes + making.header.size());
  }
}

void LongRevisions::advance(Making& making, mvcc::WalkBudget& budget) const {
  std::string& bytes = making.events.bytes;
  making.is_done = making.walk.step(budget, making.events);
  if (making.body_bytes + bytes.size() > making.bytes_max) {
    *making.responses = {{}, true};
    std::string().swap(bytes);
    making.is_done = true;
    return;
  }
  if (making.walk.spec().fragment) {
    cut_fragments(making);
  } else {
    making.events.ends.clear();
    if (!making.is_done && making.measured_bytes == 0 && bytes.size() > 2 * kStepOfRevision.bytes) {
      making.measuring.emplace(making.walk);
      making.measured_bytes = bytes.size();
    }
  }
  if (!making.is_done || bytes.empty()) return;
  bytes += making.header;  // the fields of a message may come in any order
  making.body_bytes += bytes.size();
  making.responses->bodies.push_back(std::make_shared<const std::string>(std::exchange(bytes, {})));
}

// Makes bodies of the fragments that are full. The last event always stays, since only the end of
// the walk shows whether its fragment is the last.
void LongRevisions::cut_fragments(Making& making) const {
  etcdserverpb::WatchResponse mark;
  mark.set_fragment(true);
  mvcc::EncodedEvents& events = making.events;
  std::size_t begin = 0;
  for (std::size_t i = 0; i + 1 < events.ends.size(); ++i) {
    if (events.ends[i + 1] - begin <= fragment_bytes_) continue;
    std::string body = making.header;
    mark.AppendToString(&body);
    body.append(events.bytes, begin, events.ends[i] - begin);
    making.responses->bodies.push_back(std::make_shared<const std::string>(std::move(body)));
    begin = events.ends[i];
  }
  making.body_bytes += begin;
  events.bytes.erase(0, begin);
  std::erase_if(events.ends, [begin](std::size_t end) { return end <= begin; });
  for (std::size_t& end : events.ends) end -= begin;
}

void LongRevisions::tick(Instant now) {
  constexpr Duration kKept = std::chrono::seconds(30);
  if (std::exchange(was_asked_, false)) last_asked_ = now;
  const bool has_lost_client =
      room_ != nullptr && room_->ask() == api::ResponseRoom::Verdict::refuse;
  if (now - last_asked_ > kKept || has_lost_client) drop_making();
  if (!std::exchange(fetched_.was_taken, false)) fetched_.fragments.clear();
}

// Makes one step for a watcher whose next revision is long, and sends it if it is complete. Returns
// false if the watcher has to wait for memory.
bool Streams::take_long(Round& round, mvcc::WatcherId id, std::int64_t revision) {
  Watcher& watcher = watchers_.at(id);
  const std::int64_t watch_id = watcher.watch_id;
  const mvcc::WatchSpec& spec = *hub_.spec(id);
  const std::uint64_t bytes_max =
      std::min(limits_.revision_bytes_max, spec.fragment ? UINT64_MAX : limits_.response_bytes_max);
  etcdserverpb::WatchResponse response;
  const api::WatchMessage header = encode(watch_id, response, revision);
  mvcc::WalkBudget budget = kStepOfRevision;
  const auto responses = long_revisions_.step(
      {revision, spec, *header.body, bytes_max, round.stream.room}, 2 * watchers_.size(), budget);
  if (long_revisions_.lacks_room()) {
    spent_bytes_ += kBytesPerCollect / 32;  // for kLittleOfRevision
    return false;
  }
  if (responses && responses->is_too_large) {
    response.set_canceled(true);
    response.set_cancel_reason("the events of one revision take more than " +
                               std::to_string(bytes_max) +
                               " bytes; watch fewer keys, or without previous values");
    send(round, encode(watch_id, response, revision));
    remove(round.stream, watch_id);
  } else if (responses && !store_.failure()) {
    // The fragments are in memory anyway. In the round, the front counts them as unread bytes.
    for (const std::shared_ptr<const std::string>& body : responses->bodies) {
      watcher.last_sent = now_;
      if (round.delivery.batch.messages.size() >= limits_.round_responses) {
        round.stream.answers.push_back({watch_id, {}, body});
      } else {
        send(round, {watch_id, body});
      }
    }
    hub_.pass(id);
  }
  constexpr std::uint64_t kWhole = 256;
  const std::uint64_t share = kWhole * (kStepOfRevision.work - budget.work) / kStepOfRevision.work;
  spent_bytes_ += kBytesPerCollect / kWhole * (!responses || budget.spent() ? kWhole : share);
  return true;
}

}  // namespace conclave::watch
