#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>

#include "conclave/base/os/unique_fd.h"
#include "conclave/base/result.h"
#include "conclave/bench/zones/delay_thread.h"

namespace conclave::bench {

// Delays each fsync() and fdatasync(). The kernel holds the calls back (seccomp_unotify(2)), so
// this reaches programs in any language, also those that bypass the C library. It needs Linux 5.5.
class SlowDisk {
 public:
  explicit SlowDisk(std::chrono::microseconds delay) : thread_(delay) {}

  // Runs `work` on a new thread, and waits for it. That thread and all processes that it starts get
  // the delay. Call it once. Errors: the kernel cannot do this.
  Result<void> run(const std::function<void()>& work);
  std::uint64_t syncs() const { return syncs_; }

 private:
  void hold_back();

  std::atomic<std::uint64_t> syncs_ = 0;
  UniqueFd notifications_;
  DelayThread thread_;
};

}  // namespace conclave::bench
