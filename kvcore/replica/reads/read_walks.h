#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <list>
#include <map>
#include <optional>
#include <unordered_map>
#include <utility>
#include <variant>
#include <vector>

#include <google/protobuf/message.h>

#include "conclave/api/errors.h"
#include "conclave/api/response_room.h"
#include "conclave/base/clock.h"
#include "conclave/mvcc/walks/walk.h"
#include "conclave/replica/answer.h"
#include "conclave/replica/leases/lease_walks.h"

namespace conclave::replica {

// Schedules long reads, which did not finish in their first step. They run one step at a time
// between other work, so that even many reads of the whole store cannot block a write.
//
// Clients are served round-robin, and so are each client's reads. So a thousand reads from one
// client delay others no more than one read. Only a client's first few reads are in flight. A
// response grows while its ResponseRoom allows. A read that waits longer than Limits::wait_timeout
// for a step, because its client does not read, is refused as too many requests.
//
// Calls without a ResponseRoom count as one client. While their unfinished responses exceed
// Limits::bytes, only the oldest of them continues.
class ReadWalks {
 public:
  using Walk =
      std::variant<mvcc::ReadWalk, mvcc::HashWalk, LeaseKeysWalk, LeasesWalk, mvcc::ResponseWalk>;
  using Begin = std::function<Walk(Instant now)>;
  // The room for the response of a call; null if it has none.
  using Rooms = std::function<api::ResponseRoom*(RequestId id)>;
  struct Limits {
    std::size_t count = 100;  // the most reads in flight without a ResponseRoom
    std::uint64_t bytes = 256 << 20;
    Duration wait_timeout{std::chrono::seconds(60)};
  };

  explicit ReadWalks(Limits limits) : limits_(limits) {}
  void set_rooms(Rooms rooms) { rooms_ = std::move(rooms); }
  api::ResponseRoom* room_of(RequestId id) const { return rooms_ ? rooms_(id) : nullptr; }

  // Enough for most reads.
  static mvcc::WalkBudget budget_of_first_step() { return {1100 * 9, 1 << 20}; }
  // Small enough that a step hardly delays a waiting write.
  static mvcc::WalkBudget budget_of_step() { return {300 * 9, 256 << 10}; }

  // A read makes its first step at once. The step is shortened if memory is scarce, or if this turn
  // has used up its budget for first steps. Each client then still gets a small allowance, so that
  // short reads wait neither for memory nor for another client's flood.
  struct FirstStep {
    api::ResponseRoom* room = nullptr;
    mvcc::WalkBudget budget;  // if spent, skip the step and call add_later()
    bool has_room = true;
  };
  FirstStep plan_first_step(RequestId id) const;
  // `left` is the unused budget, and `bytes` the response's size. On false, clear the response and
  // call add_later(). On true, respond if the read is complete, and otherwise call add().
  bool end_first_step(const FirstStep& step, mvcc::WalkBudget left, std::uint64_t bytes,
                      bool is_complete);

  // Adds a read that has made its first step.
  void add(RequestId id, google::protobuf::Message* response, Walk walk, Instant now);
  // Adds a read that starts once it is among its client's first few reads, and memory is available.
  void add_later(RequestId id, google::protobuf::Message* response, Begin begin, Instant now);

  bool has_more() const { return next().has_value(); }
  // Makes one step of one read, if one may go on. Returns its response if that ended it.
  std::optional<Answer> step(Instant now);
  // Whether this turn allows another step. Queued reads get as much work as new reads have used.
  bool has_time() const { return stepped_work_ < first_work_ + allowed_work_; }
  void end_turn();

  bool empty() const { return by_response_.empty(); }
  std::size_t size() const { return by_response_.size(); }
  std::optional<RequestId> take(const google::protobuf::Message* response);
  std::vector<RequestId> take_overdue(Instant now);
  std::vector<RequestId> take_all();

 private:
  struct Entry {
    RequestId id;
    google::protobuf::Message* response;
    api::ResponseRoom* room;
    std::optional<Walk> walk;  // none: it has not begun
    Begin begin;
    Instant last_step;

    std::uint64_t byte_count() const {
      if (!walk) return 0;
      return std::visit([](const auto& each) { return each.byte_count(); }, *walk);
    }
  };
  using Entries = std::list<Entry>;
  struct Queue {
    Entries entries;  // in the order of their arrival
    std::size_t turn = 0;
  };
  struct Next {
    std::uint64_t client;
    std::size_t position;
  };

  std::size_t count_max(std::uint64_t client) const;
  bool can_continue(const Entry& entry, bool is_oldest) const;
  std::optional<std::size_t> next_of(std::uint64_t client, const Queue& queue) const;
  std::optional<Next> next() const;
  void append(Entry entry);
  api::Reply<bool> step(Entry& entry, Instant now);
  RequestId erase(Entries::iterator entry);

  const Limits limits_;
  Rooms rooms_;
  std::map<std::uint64_t, Queue> queues_;  // by client; 0: calls without a room
  std::unordered_map<const google::protobuf::Message*, Entries::iterator> by_response_;
  std::uint64_t last_client_ = 0;
  std::uint64_t made_bytes_ = 0;  // of unfinished responses without a room

  // The work of this turn, for calls with a room.
  std::uint64_t first_work_ = 0;
  std::uint64_t stepped_work_ = 0;
  std::uint64_t allowed_work_ = 0;
  std::unordered_map<std::uint64_t, std::uint64_t> late_work_;  // by client, once the turn is full
};

}  // namespace conclave::replica
