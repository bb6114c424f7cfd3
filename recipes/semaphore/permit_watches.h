#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "conclave/semaphore/permit_requests.h"
#include "conclave/session/turn/claim_machine.h"

namespace conclave::semaphore {

// Opens and closes the watches of one waiter or holder. Creating a watch is expensive, so a waiter
// starts on a "fast path": it watches only the keys that block it, if possible through a watch that
// its session already has open. The other watches are created only if the wait takes longer.
class PermitWatches {
 public:
  static constexpr session::WatchId kAhead{0};  // watches the waiter ahead of us, or the holders
  static constexpr session::WatchId kOwnKey{1};
  static constexpr Duration kLateWatchGrace = std::chrono::milliseconds(2);
  static constexpr Duration kAdmissionEventGrace = std::chrono::milliseconds(25);

  PermitWatches(const PermitConfig& config, const PermitRequests& requests,
                std::vector<session::ClaimAction>& actions)
      : config_(config), requests_(requests), actions_(actions) {}

  void begin_wait(Instant now) { fast_path_end_ = now + session::kFastPathWait; }
  void begin_hold(Instant now);
  bool leave_fast_path_if_due(Instant now);
  Instant timer() const { return fast_path_end_; }

  void watch_ahead(const Reading& seen, const Obstacle& obstacle);
  void watch_all(Instant now, const Reading& seen, const Obstacle& obstacle, bool may_be_at_gate);
  void watch_holder(std::int64_t after) { watch(kOwnKey, {.key = requests_.holder_key()}, after); }
  void note_batch(std::int64_t size);
  void stop_following();
  void stop_all();

  // Returns true if the notice means that the state read at `read_revision` may be out of date.
  bool on_notice(session::WatchId id, const WatchNotice& notice, std::int64_t read_revision);
  // If a watch starts at a past revision, etcd delivers its events up to 100 ms late. Returns true
  // if `notice` shows that our watch has this problem, and switches to the session's shared watch.
  // The caller should then read the store again, unless an event arrives within kLateWatchGrace.
  bool give_up_if_late(session::WatchId id, const WatchNotice& notice, std::int64_t read_revision);
  // Returns our holder key if `notice` shows that another waiter has admitted us, or else nullptr.
  const KeyValue* own_admission_in(session::WatchId id, const WatchNotice& notice) const;
  // Returns true if `notice` shows that our queue key was deleted, usually by our admission.
  bool announces_admission(session::WatchId id, const WatchNotice& notice) const;
  bool has_event_after(std::int64_t revision) const { return event_revision_ > revision; }

 private:
  enum class Mode : std::uint8_t { session_watch, one_own_watch, all_own_watches };

  void follow_queue(const Reading& seen);
  const Event* find_event(session::WatchId id, const WatchNotice& notice, Event::Type type,
                          const std::string& key) const;
  void watch(session::WatchId id, Watch watch, std::int64_t after);
  void stop(session::WatchId id);

  const PermitConfig& config_;
  const PermitRequests& requests_;
  std::vector<session::ClaimAction>& actions_;
  Mode mode_ = Mode::session_watch;
  Instant fast_path_end_ = Instant::max();
  bool following_ = false;           // we are subscribed to one of the session's shared watches
  bool follows_admissions_ = false;  // we are also subscribed to the watch of new holder keys
  std::map<session::WatchId, std::pair<std::string, std::string>> watched_keys_{};
  std::int64_t event_revision_ = 0;
};

}  // namespace conclave::semaphore
