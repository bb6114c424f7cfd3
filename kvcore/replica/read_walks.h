#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <utility>
#include <variant>
#include <vector>

#include <google/protobuf/message.h>

#include "conclave/api/errors.h"
#include "conclave/base/clock.h"
#include "conclave/mvcc/walk.h"
#include "conclave/replica/answer.h"
#include "conclave/replica/lease_walks.h"

namespace conclave::replica {

// Long reads, which did not end in their first step. They take turns, one step at a time between
// other work, so that no number of readers of the whole store holds up a write.
//
// Their responses take a bounded amount of memory. While the unfinished responses and the finished
// ones that are not sent yet exceed Limits::bytes, only the oldest read goes on. While the finished
// ones alone exceed it, no read that makes a response goes on. So there is never more than that and
// one response. Only the first Limits::count reads are under way; the others wait for their turn to
// begin. A read that waits longer than Limits::patience for a step is refused as too many requests:
// that happens when clients do not read their responses.
//
// Reads that end in their first step never wait. Their long responses count too until they are
// sent, and are refused beyond Limits::bytes_of_short.
class ReadWalks {
 public:
  using Walk =
      std::variant<mvcc::ReadWalk, mvcc::HashWalk, LeaseKeysWalk, LeasesWalk, mvcc::ResponseWalk>;
  using Begin = std::function<Walk(Instant now)>;
  struct Limits {
    std::size_t count = 100;
    std::uint64_t bytes = 256 << 20;
    std::uint64_t bytes_of_short = 1 << 30;
    Duration patience{std::chrono::seconds(60)};
  };
  struct Done {
    RequestId id;
    google::protobuf::Message* response;
    std::optional<api::Refusal> refusal;
    std::uint64_t held_bytes;  // give them back with sent()
  };

  explicit ReadWalks(Limits limits) : limits_(limits) {}

  // Enough for most reads.
  static mvcc::WalkBudget budget_of_first_step() { return {1100 * 9, 1 << 20}; }
  // Small enough that a step hardly delays a waiting write.
  static mvcc::WalkBudget budget_of_step() { return {300 * 9, 256 << 10}; }

  // Shorter responses are not counted.
  static constexpr std::uint64_t kLongResponse = 64 << 10;

  bool full() const { return walks_.size() >= limits_.count; }
  // Adds a read that has made its first step.
  void add(RequestId id, google::protobuf::Message* response, Walk walk, Instant now);
  // Adds a read that begins when it is among the first Limits::count.
  void add_later(RequestId id, google::protobuf::Message* response, Begin begin, Instant now);
  // Counts a long response that was complete after the first step. False: there are too many.
  bool count_short(std::uint64_t held_bytes);

  bool has_more() const { return next().has_value(); }
  // Makes one step of one read, if one may go on. Returns its result if that ended it.
  std::optional<Done> step(Instant now);
  void sent(std::uint64_t held_bytes) { sent_bytes_ -= held_bytes; }

  bool empty() const { return walks_.empty(); }
  std::size_t size() const { return walks_.size(); }
  std::optional<RequestId> take(const google::protobuf::Message* response);
  std::vector<RequestId> take_overdue(Instant now);
  std::vector<RequestId> take_all();

 private:
  struct Entry {
    RequestId id;
    google::protobuf::Message* response;
    std::optional<Walk> walk;  // none: it has not begun
    Begin begin;
    Instant last_step;

    std::uint64_t byte_count() const {
      if (!walk) return 0;
      return std::visit([](const auto& each) { return each.byte_count(); }, *walk);
    }
    // A hash makes no long response.
    bool needs_room() const { return !walk || byte_count() > 0; }
  };
  std::optional<std::size_t> next() const;
  void erase(std::size_t position);

  const Limits limits_;
  std::vector<std::unique_ptr<Entry>> walks_;  // in the order of their arrival
  std::size_t turn_ = 0;
  std::uint64_t made_bytes_ = 0;  // of unfinished responses
  std::uint64_t sent_bytes_ = 0;  // of finished responses that are not sent yet
};

}  // namespace conclave::replica
