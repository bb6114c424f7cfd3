#include "conclave/machine/wait_list.h"

#include <utility>

#include "conclave/machine/driver.h"
#include "conclave/machine/own_thread.h"

namespace conclave::machine {
namespace {

Error cancelled_wait() {
  return {Errc::cancelled, "the wait was cancelled"};
}

}  // namespace

void WaitList::add(ChangeWait wait) {
  mark_own_thread(executor_);
  if (closed_) return wait.fail(cancelled_wait());
  // If a change is pending, check the older waits first, so that the new wait cannot overtake them.
  if (woken_) attempt_all();
  if (wait.attempt()) return;
  if (!on_shutdown_) {
    on_shutdown_.emplace(executor_.shutdown_token(), if_alive(*this, [this] { close(); }));
  }
  const std::uint64_t id = ++last_id_;
  Entry& entry = entries_[id];
  entry.wait = std::move(wait);
  if (const std::optional<Instant> deadline = entry.wait.deadline) {
    const auto expire = [this, id] { fail(id, {Errc::timed_out, "no change in time"}); };
    entry.timer = executor_.run_at(*deadline, if_alive(*this, expire));
  }
  const auto cancel = if_alive(*this, [this, id] { fail(id, cancelled_wait()); });
  entry.on_stop.emplace(entry.wait.stop,
                        [cancel, &executor = executor_] { executor.post(cancel); });
}

void WaitList::wake() {
  if (entries_.empty() || std::exchange(woken_, true)) return;
  executor_.post(if_alive(*this, [this] {
    if (woken_) attempt_all();
  }));
}

// attempt() runs user handlers. They cannot modify entries_, since library calls only post tasks.
void WaitList::attempt_all() {
  woken_ = false;
  for (auto entry = entries_.begin(); entry != entries_.end();) {
    if (entry->second.wait.attempt()) {
      executor_.cancel(entry->second.timer);
      entry = entries_.erase(entry);
    } else {
      ++entry;
    }
  }
}

void WaitList::fail(std::uint64_t id, Error error) {
  const auto entry = entries_.find(id);
  if (entry == entries_.end()) return;
  executor_.cancel(entry->second.timer);
  entry->second.wait.fail(std::move(error));
  entries_.erase(entry);
}

void WaitList::close() {
  closed_ = true;
  while (!entries_.empty()) fail(entries_.begin()->first, cancelled_wait());
}

}  // namespace conclave::machine
