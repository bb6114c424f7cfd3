#include "conclave/replica/reads/read_walks.h"

#include <algorithm>
#include <iterator>

namespace conclave::replica {
namespace {

using Verdict = api::ResponseRoom::Verdict;

constexpr std::size_t kWalksPerClient = 16;
// In units of WalkBudget::work. The two values take about 5 ms and 0.1 ms.
constexpr std::uint64_t kFirstWorkPerTurn = 100'000;
constexpr std::uint64_t kLateWorkPerClient = 2000;

std::uint64_t client_of(const api::ResponseRoom* room) {
  return room != nullptr ? room->client() : 0;
}

std::uint64_t work_of(mvcc::WalkBudget given, mvcc::WalkBudget left, std::uint64_t bytes) {
  constexpr std::uint64_t kWorkOfRead = 8;
  constexpr std::uint64_t kBytesPerWork = 100;
  return kWorkOfRead + (given.work - left.work) + bytes / kBytesPerWork;
}

}  // namespace

ReadWalks::FirstStep ReadWalks::plan_first_step(RequestId id) const {
  api::ResponseRoom* room = room_of(id);
  if (room == nullptr) return {nullptr, budget_of_first_step()};
  FirstStep step{room, budget_of_first_step(), room->ask() == Verdict::go};
  if (!step.has_room) step.budget.bytes = api::ResponseRoom::kShortBytes;
  if (first_work_ < kFirstWorkPerTurn) return step;
  const auto late = late_work_.find(room->client());
  const bool has_had_its_part = late != late_work_.end() && late->second >= kLateWorkPerClient;
  step.budget = {has_had_its_part ? 0 : kLateWorkPerClient,
                 std::min(step.budget.bytes, budget_of_step().bytes)};
  return step;
}

bool ReadWalks::end_first_step(const FirstStep& step, mvcc::WalkBudget left, std::uint64_t bytes,
                               bool is_complete) {
  const std::uint64_t client = client_of(step.room);
  bool keeps_response = step.has_room || bytes < api::ResponseRoom::kShortBytes;
  if (keeps_response && !is_complete) {
    const auto queue = queues_.find(client);
    keeps_response = queue == queues_.end() || queue->second.entries.size() < count_max(client);
  }
  if (step.room == nullptr) return keeps_response;
  const std::uint64_t work = work_of(step.budget, left, bytes);
  (first_work_ < kFirstWorkPerTurn ? first_work_ : late_work_[client]) += work;
  if (!keeps_response) {
    step.room->start_over();
  } else if (is_complete && bytes >= api::ResponseRoom::kShortBytes) {
    step.room->grew(bytes, true);
  }
  return keeps_response;
}

void ReadWalks::add(RequestId id, google::protobuf::Message* response, Walk walk, Instant now) {
  append({id, response, room_of(id), std::move(walk), {}, now});
}

void ReadWalks::add_later(RequestId id, google::protobuf::Message* response, Begin begin,
                          Instant now) {
  append({id, response, room_of(id), std::nullopt, std::move(begin), now});
}

void ReadWalks::append(Entry entry) {
  if (entry.room == nullptr) made_bytes_ += entry.byte_count();
  if (entry.room != nullptr && entry.walk) entry.room->grew(entry.byte_count(), false);
  Entries& entries = queues_[client_of(entry.room)].entries;
  const auto added = entries.insert(entries.end(), std::move(entry));
  by_response_.emplace(added->response, added);
}

std::size_t ReadWalks::count_max(std::uint64_t client) const {
  return client == 0 ? limits_.count : kWalksPerClient;
}

// A short response, such as a hash or a count, never waits for memory.
bool ReadWalks::can_continue(const Entry& entry, bool is_oldest) const {
  if (entry.walk && entry.byte_count() < api::ResponseRoom::kShortBytes) return true;
  if (entry.room != nullptr) return entry.room->ask() != Verdict::wait;
  return is_oldest || made_bytes_ < limits_.bytes;
}

std::optional<std::size_t> ReadWalks::next_of(std::uint64_t client, const Queue& queue) const {
  const std::size_t in_flight = std::min(queue.entries.size(), count_max(client));
  std::optional<std::size_t> first;
  auto entry = queue.entries.begin();
  for (std::size_t position = 0; position < in_flight; ++position, ++entry) {
    if ((first && position < queue.turn) || !can_continue(*entry, position == 0)) continue;
    if (position >= queue.turn) return position;
    first = position;
  }
  return first;
}

std::optional<ReadWalks::Next> ReadWalks::next() const {
  auto queue = queues_.upper_bound(last_client_);
  for (std::size_t i = 0; i < queues_.size(); ++i, ++queue) {
    if (queue == queues_.end()) queue = queues_.begin();
    if (const auto position = next_of(queue->first, queue->second)) {
      return Next{queue->first, *position};
    }
  }
  return std::nullopt;
}

RequestId ReadWalks::erase(Entries::iterator entry) {
  const RequestId id = entry->id;
  if (entry->room == nullptr) made_bytes_ -= entry->byte_count();
  by_response_.erase(entry->response);
  const auto queue = queues_.find(client_of(entry->room));
  queue->second.entries.erase(entry);
  if (queue->second.entries.empty()) queues_.erase(queue);
  return id;
}

api::Reply<bool> ReadWalks::step(Entry& entry, Instant now) {
  if (entry.room != nullptr) {
    allowed_work_ = budget_of_step().work;
    if (entry.room->ask() == Verdict::refuse) {
      stepped_work_ += work_of({}, {}, 0);
      return api::Refusal::response_too_large;
    }
  }
  entry.last_step = now;
  const std::uint64_t before = entry.byte_count();
  if (!entry.walk) entry.walk.emplace(entry.begin(now));
  mvcc::WalkBudget left = budget_of_step();
  const api::Reply<bool> done =
      std::visit([&](auto& walk) { return walk.step(left); }, *entry.walk);
  const std::uint64_t made = entry.byte_count() - before;
  stepped_work_ += work_of(budget_of_step(), left, made);
  if (entry.room == nullptr) {
    made_bytes_ += made;
  } else if (done) {
    entry.room->grew(entry.byte_count(), *done);
  }
  return done;
}

std::optional<Answer> ReadWalks::step(Instant now) {
  const std::optional<Next> chosen = next();
  if (!chosen) return std::nullopt;
  last_client_ = chosen->client;
  Queue& queue = queues_.at(chosen->client);
  const auto entry =
      std::next(queue.entries.begin(), static_cast<std::ptrdiff_t>(chosen->position));
  const api::Reply<bool> done = step(*entry, now);
  const bool goes_on = done && !*done;
  queue.turn = chosen->position + (goes_on ? 1 : 0);
  if (goes_on) return std::nullopt;
  const Answer answer{entry->id, done ? api::Reply<void>() : done.error(),
                      done ? entry->byte_count() : 0};
  erase(entry);
  return answer;
}

void ReadWalks::end_turn() {
  first_work_ = stepped_work_ = allowed_work_ = 0;
  if (!late_work_.empty()) late_work_ = {};
}

std::optional<RequestId> ReadWalks::take(const google::protobuf::Message* response) {
  const auto found = by_response_.find(response);
  return found != by_response_.end() ? std::optional(erase(found->second)) : std::nullopt;
}

std::vector<RequestId> ReadWalks::take_overdue(Instant now) {
  std::vector<Entries::iterator> late;
  for (auto& [client, queue] : queues_) {
    for (auto entry = queue.entries.begin(); entry != queue.entries.end(); ++entry) {
      if (now - entry->last_step >= limits_.wait_timeout) late.push_back(entry);
    }
  }
  std::vector<RequestId> overdue;
  overdue.reserve(late.size());
  for (const Entries::iterator entry : late) overdue.push_back(erase(entry));
  return overdue;
}

std::vector<RequestId> ReadWalks::take_all() {
  std::vector<RequestId> all;
  while (!queues_.empty()) all.push_back(erase(queues_.begin()->second.entries.begin()));
  return all;
}

}  // namespace conclave::replica
