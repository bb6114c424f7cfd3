#include "conclave/watch/long_revisions.h"

#include <algorithm>
#include <utility>

#include "conclave/watch/streams.h"

namespace conclave::watch {
namespace {

constexpr mvcc::WalkBudget kLittleOfRevision{.work = 512, .bytes = 64 << 10};
constexpr mvcc::WalkBudget kStepOfRevision{.work = 16'384, .bytes = 2 << 20};

bool gets_the_same(const mvcc::WatchSpec& left, const mvcc::WatchSpec& right) {
  return left.gets_same_events(right) && left.fragment == right.fragment;
}

}  // namespace

LongRevisions::Job::Job(const mvcc::Store& store, const Wanted& wanted)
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
  if (job_ && job_->walk.revision() < store_.compact_revision()) drop_job();
  bool is_own = job_ && job_->walk.revision() == wanted.revision &&
                gets_the_same(job_->walk.spec(), wanted.spec);
  if (!is_own) {
    Job own(store_, wanted);
    mvcc::WalkBudget little = kLittleOfRevision;
    advance(own, little);
    budget.take(kLittleOfRevision.work - little.work);
    if (own.is_done) return own.responses;
    is_own = !job_ || (job_->is_done && ++job_->passed_over > skips_max);
    if (is_own) {
      drop_job();
      job_.emplace(std::move(own));
    }
  }
  if (!job_) return nullptr;
  Job& job = *job_;
  if (!job.is_done) {
    lacks_room_ = !find_room(job, wanted.room);
    if (lacks_room_) return nullptr;
    job.measuring ? measure(job, budget) : advance(job, budget);
    if (room_ != nullptr) room_->grew(job.byte_count(), false);
  }
  if (!is_own || !job.is_done) return nullptr;
  charge_to(wanted.room);
  if (room_ != nullptr) std::exchange(room_, nullptr)->grew(job.byte_count(), true);
  std::shared_ptr<const Responses> responses = std::move(job.responses);
  job_.reset();
  const Bodies& bodies = responses->bodies;
  fetched_ = {wanted.revision,
              wanted.spec,
              {bodies.begin(), bodies.end()},
              bodies.size() > 1 ? bodies : Bodies()};
  return responses;
}

// Charges the response to its current ResponseRoom while it may grow there; otherwise tries `room`.
bool LongRevisions::find_room(const Job& job, const std::shared_ptr<api::ResponseRoom>& room) {
  using Verdict = api::ResponseRoom::Verdict;
  if (job.measuring || (room_ != nullptr && room_->ask() == Verdict::go)) return true;
  if (room != nullptr && room->ask() != Verdict::go) return false;
  charge_to(room);
  return true;
}

void LongRevisions::charge_to(const std::shared_ptr<api::ResponseRoom>& room) {
  if (room_ != nullptr && room_ != room) room_->start_over();
  room_ = room;
}

void LongRevisions::drop_job() {
  charge_to(nullptr);
  job_.reset();
}

// Returns null if any of the fetched bodies has been freed.
std::shared_ptr<const LongRevisions::Responses> LongRevisions::share_fetched() {
  if (fetched_.bodies.empty()) return nullptr;
  auto responses = std::make_shared<Responses>();
  for (const auto& body : fetched_.bodies) {
    if (responses->bodies.emplace_back(body.lock()) == nullptr) return nullptr;
  }
  fetched_.was_taken = true;
  return responses;
}

// Measures the response first, since a growing buffer would be copied in one step and exist twice.
void LongRevisions::measure(Job& job, mvcc::WalkBudget& budget) {
  if (!job.measuring) return;
  mvcc::EncodedEvents events;
  const bool is_measured = job.measuring->step(budget, events);
  job.measured_bytes += events.bytes.size();
  if (job.measured_bytes > job.bytes_max) {
    *job.responses = {{}, true};
    std::string().swap(job.events.bytes);
    job.is_done = true;
  } else if (is_measured) {
    job.measuring.reset();
    job.events.bytes.reserve(job.measured_bytes + job.header.size());
  }
}

void LongRevisions::advance(Job& job, mvcc::WalkBudget& budget) const {
  std::string& bytes = job.events.bytes;
  job.is_done = job.walk.step(budget, job.events);
  if (job.body_bytes + bytes.size() > job.bytes_max) {
    *job.responses = {{}, true};
    std::string().swap(bytes);
    job.is_done = true;
    return;
  }
  if (job.walk.spec().fragment) {
    cut_fragments(job);
  } else {
    job.events.ends.clear();
    if (!job.is_done && job.measured_bytes == 0 && bytes.size() > 2 * kStepOfRevision.bytes) {
      job.measuring.emplace(job.walk);
      job.measured_bytes = bytes.size();
    }
  }
  if (!job.is_done || bytes.empty()) return;
  bytes += job.header;  // the fields of a message may come in any order
  job.body_bytes += bytes.size();
  job.responses->bodies.push_back(std::make_shared<const std::string>(std::exchange(bytes, {})));
}

// Moves each full fragment into a body. The last event always stays, because only the end of the
// walk shows whether its fragment is the last.
void LongRevisions::cut_fragments(Job& job) const {
  etcdserverpb::WatchResponse mark;
  mark.set_fragment(true);
  mvcc::EncodedEvents& events = job.events;
  std::size_t begin = 0;
  for (std::size_t i = 0; i + 1 < events.ends.size(); ++i) {
    if (events.ends[i + 1] - begin <= fragment_bytes_) continue;
    std::string body = job.header;
    mark.AppendToString(&body);
    body.append(events.bytes, begin, events.ends[i] - begin);
    job.responses->bodies.push_back(std::make_shared<const std::string>(std::move(body)));
    begin = events.ends[i];
  }
  job.body_bytes += begin;
  events.bytes.erase(0, begin);
  std::erase_if(events.ends, [begin](std::size_t end) { return end <= begin; });
  for (std::size_t& end : events.ends) end -= begin;
}

void LongRevisions::tick(Instant now) {
  constexpr Duration kKept = std::chrono::seconds(30);
  if (std::exchange(was_asked_, false)) last_asked_ = now;
  const bool has_lost_client =
      room_ != nullptr && room_->ask() == api::ResponseRoom::Verdict::refuse;
  if (now - last_asked_ > kKept || has_lost_client) drop_job();
  if (!std::exchange(fetched_.was_taken, false)) fetched_.fragments.clear();
}

// Makes one step for a watcher whose next revision is very large, and sends the response once it is
// complete. Returns false if the watcher has to wait for memory.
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
    // The fragments are in memory anyway. Sending them lets the front count them as unread bytes.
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
