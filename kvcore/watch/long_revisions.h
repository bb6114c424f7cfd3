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

// Builds watch responses in steps for very large revisions, such as the deletion of a million keys.
// A watcher that wants only a few of the events gets its response at once. Large responses are
// built one at a time, to limit memory. Every waiting watcher advances the current response, and
// watchers that want the same events share the result. The response is charged to one waiting
// watcher's ResponseRoom, and pauses while no waiting watcher has memory.
class LongRevisions {
 public:
  // Each body has its own shared_ptr, because its size is split among the holders of that pointer
  // when memory is charged to clients.
  using Bodies = std::vector<std::shared_ptr<const std::string>>;
  struct Responses {
    Bodies bodies;  // the response or its fragments; empty if the watcher wants none of the events
    bool is_too_large = false;
  };
  struct Wanted {
    std::int64_t revision;  // must not be below the compact revision
    const mvcc::WatchSpec& spec;
    std::string_view header;  // an encoded WatchResponse that has only its header
    std::uint64_t bytes_max;
    const std::shared_ptr<api::ResponseRoom>& room;  // may be null
  };

  LongRevisions(const mvcc::Store& store, std::uint64_t fragment_bytes)
      : store_(store), fragment_bytes_(fragment_bytes) {}

  // Does one step of work. Returns the responses, or null if the watcher must call again. If a
  // watcher does not fetch its finished responses, they are dropped after `skips_max` other calls.
  std::shared_ptr<const Responses> step(const Wanted& wanted, std::size_t skips_max,
                                        mvcc::WalkBudget& budget);
  // Returns true if the last step() made no progress for lack of memory.
  bool lacks_room() const { return lacks_room_; }
  // Frees the responses that no watcher has asked for recently.
  void tick(Instant now);

 private:
  struct Job {
    Job(const mvcc::Store& store, const Wanted& wanted);
    std::uint64_t byte_count() const { return body_bytes + events.bytes.size(); }

    mvcc::EventWalk walk;
    std::string header;
    std::uint64_t bytes_max;
    mvcc::EncodedEvents events;  // the events that have not been moved into a body yet
    std::uint64_t body_bytes = 0;
    // Runs ahead of `walk` to find the size of a long response, which is then allocated once.
    std::optional<mvcc::EventWalk> measuring;
    std::uint64_t measured_bytes = 0;
    std::shared_ptr<Responses> responses = std::make_shared<Responses>();
    bool is_done = false;
    std::size_t passed_over = 0;
  };
  // Responses that a watcher has fetched. Other watchers can share them while they are being sent.
  struct Fetched {
    std::int64_t revision = 0;
    mvcc::WatchSpec spec;
    std::vector<std::weak_ptr<const std::string>> bodies;
    // Keeps fragments alive after they are sent, so that other watchers can share them. It is
    // cleared when a whole tick passes in which no watcher takes them.
    Bodies fragments;
    bool was_taken = true;  // true if a watcher has taken the responses since the last tick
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
  std::shared_ptr<api::ResponseRoom> room_;  // the room to which job_'s memory is charged
  bool lacks_room_ = false;
  Fetched fetched_;
  bool was_asked_ = false;  // true if step() was called since the last tick
  Instant last_asked_{};
};

}  // namespace conclave::watch
