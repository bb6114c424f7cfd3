#pragma once

#include <atomic>
#include <condition_variable>
#include <cstdint>
#include <deque>
#include <mutex>
#include <optional>
#include <stop_token>
#include <string>

#include "conclave/base/result.h"
#include "conclave/mirror/target.h"
#include "conclave/machine/driver.h"
#include "conclave/machine/mirror.h"

namespace conclave::cli {

// Reads the keys of a prefix, and then their changes, from the revision that the target has.
//
// Threads: start() and stop() from the executor's tasks, next() from one other thread.
class MirrorSource final : public machine::Driver<MirrorSource> {
 public:
  MirrorSource(Store& store, std::string prefix, const std::optional<MirrorPoint>& from);

  void start();
  using Driver::stop;

  // Blocks until the next step, which consists of one or more whole revisions. Errors: cancelled;
  // timed_out: the store did not answer for `timeout`, or nothing has changed; the store's refusal.
  Result<MirrorStep> next(const std::stop_token& stop, std::chrono::milliseconds timeout);

 private:
  // Counts the pages read, so that next() sees that the store answers before the first step is
  // complete.
  class PagedMirror final : public machine::Mirror {
   public:
    using Mirror::Mirror;
    void on_get(Instant now, std::uint64_t request, const Result<GetResult>& answer) {
      if (answer) ++pages_;
      Mirror::on_get(now, request, answer);
    }
    std::uint64_t pages() const { return pages_; }

   private:
    std::atomic<std::uint64_t> pages_ = 0;
  };

  friend Driver;
  PagedMirror& machine() { return mirror_; }
  void before_answer() { mirror_.on_cluster(executor().now(), store().cluster_id()); }
  void report(machine::Loaded loaded);
  void report(machine::Advanced advanced);
  void report(const machine::MirrorFailed& failed);
  void after_actions();
  void add(MirrorStep step);
  bool is_copied(const std::string& key) const;

  const std::string prefix_;
  PagedMirror mirror_;
  bool paused_ = false;

  std::mutex mutex_;
  std::condition_variable_any changed_;
  // Protected by mutex_.
  std::deque<MirrorStep> steps_;
  std::optional<Error> error_;
};

}  // namespace conclave::cli
