#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "conclave/api/response_room.h"
#include "conclave/base/clock.h"
#include "conclave/mvcc/walks/event_walk.h"

namespace conclave::watch {

// Makes, in steps, the responses for revisions that are too long for one step, such as the deletion
// of a million keys. A watcher that wants little of such a revision gets it at once. Of the other
// responses one is made at a time, which bounds the memory: every watcher that waits works on that
// one, and watchers that want the same events share it. It grows in the room of one of them,
// and waits while none has any.
class LongRevisions {
 public:
  // Each body has an owner of its own, since its memory is divided among those who hold it.
  using Bodies = std::vector<std::shared_ptr<const std::string>>;
  struct Responses {
    Bodies bodies;  // one, or its fragments; none if no event is wanted
    bool is_too_large = false;
  };
  struct Wanted {
    std::int64_t revision;  // not below the compact revision
    const mvcc::WatchSpec& spec;
    std::string_view header;  // an encoded WatchResponse with nothing else
    std::uint64_t bytes_max;
    const std::shared_ptr<api::ResponseRoom>& room;  // may be null
  };

  LongRevisions(const mvcc::Store& store, std::uint64_t fragment_bytes)
      : store_(store), fragment_bytes_(fragment_bytes) {}

  // Returns the responses, or null if the watcher has to ask again. Finished responses that their
  // watcher does not fetch give way after `skips_max` calls of others.
  std::shared_ptr<const Responses> step(const Wanted& wanted, std::size_t skips_max,
                                        mvcc::WalkBudget& budget);
  // Whether the last step() has done nothing for lack of memory.
  bool lacks_room() const { return lacks_room_; }
  // Frees what no watcher has asked for in a long time.
  void tick(Instant now);

 private:
  struct Job {
    Job(const mvcc::Store& store, const Wanted& wanted);
    std::uint64_t byte_count() const { return body_bytes + events.bytes.size(); }

    mvcc::EventWalk walk;
    std::string header;
    std::uint64_t bytes_max;
    mvcc::EncodedEvents events;  // that are in no body yet
    std::uint64_t body_bytes = 0;
    // Runs ahead of `walk` to find the size of a long response, which is then allocated once.
    std::optional<mvcc::EventWalk> measuring;
    std::uint64_t measured_bytes = 0;
    std::shared_ptr<Responses> responses = std::make_shared<Responses>();
    bool is_done = false;
    std::size_t passed_over = 0;
  };
  // Responses that a watcher has fetched; others may use them as long as they are being sent.
  struct Fetched {
    std::int64_t revision = 0;
    mvcc::WatchSpec spec;
    std::vector<std::weak_ptr<const std::string>> bodies;
    // The first fragment is soon sent. So all are kept until a tick passes without a taker.
    Bodies fragments;
    bool was_taken = true;  // since the last tick
  };

  std::shared_ptr<const Responses> share_fetched();
  bool find_room(const Job& job, const std::shared_ptr<api::ResponseRoom>& room);
  void charge_to(const std::shared_ptr<api::ResponseRoom>& room);
  void drop_job();
  static void measure(Job& job, mvcc::WalkBudget& budget);
  void advance(Job& job, mvcc::WalkBudget& budget) const;
  void cut_fragments(Job& job) const;

  const mvcc::Store& store_;
  const std::uint64_t fragment_bytes_;
  std::optional<Job> job_;
  std::shared_ptr<api::ResponseRoom> room_;  // in which job_ counts
  bool lacks_room_ = false;
  Fetched fetched_;
  bool was_asked_ = false;  // since the last tick
  Instant last_asked_{};
};

}  // namespace conclave::watch
