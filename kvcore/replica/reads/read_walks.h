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

// Long reads, which did not end in their first step. They take turns, one step at a time between
// other work, so that no number of readers of the whole store holds up a write.
//
// Clients take turns, and then the reads of each, so a client delays the others no more with a
// thousand reads than with one. Only its first few are under way; the others wait to begin. A
// response grows while its room allows it. A read that waits longer than Limits::wait_timeout for a
// step is refused as too many requests: that happens when its client does not read.
//
// Calls without a room count as one client. While their unfinished responses exceed Limits::bytes,
// only the oldest goes on.
class ReadWalks {
 public:
  using Walk =
      std::variant<mvcc::ReadWalk, mvcc::HashWalk, LeaseKeysWalk, LeasesWalk, mvcc::ResponseWalk>;
  using Begin = std::function<Walk(Instant now)>;
  // The room for the response of a call; null if it has none.
  using Rooms = std::function<api::ResponseRoom*(RequestId id)>;
  struct Limits {
    std::size_t count = 100;  // reads without a room that are under way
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

  // A read makes its first step at once. That is a short one if its response has no room, or if
  // this turn has had many first steps. Then each client gets a little more, so that short reads
  // wait neither for memory nor for another client's flood.
  struct FirstStep {
    api::ResponseRoom* room = nullptr;
    mvcc::WalkBudget budget;  // spent: make no step, and call add_later()
    bool has_room = true;
  };
  FirstStep plan_first_step(RequestId id) const;
  // `left`: of the step's budget; `bytes`: of the response. False: clear the response, and call
  // add_later(). True: answer the read if it is complete, else call add().
  bool end_first_step(const FirstStep& step, mvcc::WalkBudget left, std::uint64_t bytes,
                      bool is_complete);

  // Adds a read that has made its first step.
  void add(RequestId id, google::protobuf::Message* response, Walk walk, Instant now);
  // Adds a read that begins when it is among the first of its client, and has room.
  void add_later(RequestId id, google::protobuf::Message* response, Begin begin, Instant now);

  bool has_more() const { return next().has_value(); }
  // Makes one step of one read, if one may go on. Returns its answer if that ended it.
  std::optional<Answer> step(Instant now);
  // Whether this turn allows another step: waiting reads get as much time as new ones took.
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
