#pragma once

#include <functional>
#include <mutex>
#include <utility>
#include <vector>

namespace conclave::front {

// Takes work from any thread for the loop's thread, which owns all connections. It is shared with
// everything that may still post work after that thread has ended.
class Mailbox {
 public:
  using Work = std::function<void()>;

  // `wake` is called on the posting thread when work is posted to an empty mailbox.
  explicit Mailbox(Work wake) : wake_(std::move(wake)) {}
  Mailbox(const Mailbox&) = delete;
  Mailbox& operator=(const Mailbox&) = delete;

  // Whether the caller is on the mailbox's thread.
  bool is_here() const { return here_ == this; }

  // Runs the work on the mailbox's thread: at once if the caller is on that thread, else later.
  // Drops it if the thread has ended.
  template <class Now>
  void run(Now&& work) {
    if (is_here()) {
      work();
    } else {
      post(std::forward<Now>(work));
    }
  }
  // Runs the work later on the mailbox's thread. False: the thread has ended, and the work is
  // dropped.
  bool post(Work work);

  // Only the mailbox's thread uses the rest. adopt() makes the calling thread the mailbox's.
  void adopt() { here_ = this; }
  void run_posted();
  // Runs what was posted, and refuses further work.
  void close();

 private:
  static thread_local const Mailbox* here_;

  std::mutex mutex_;
  Work wake_;  // null once closed
  std::vector<Work> posted_;
  std::vector<Work> running_;  // the thread's own
};

}  // namespace conclave::front
