#include "conclave/front/connections/mailbox.h"

namespace conclave::front {

thread_local const Mailbox* Mailbox::here_ = nullptr;

bool Mailbox::post(Work work) {
  const std::lock_guard guard(mutex_);
  if (wake_ == nullptr) return false;
  posted_.push_back(std::move(work));
  if (posted_.size() == 1) wake_();
  return true;
}

void Mailbox::run_posted() {
  {
    const std::lock_guard guard(mutex_);
    running_.swap(posted_);
  }
  for (const Work& work : running_) work();
  running_.clear();
}

void Mailbox::close() {
  {
    const std::lock_guard guard(mutex_);
    wake_ = nullptr;
  }
  run_posted();
  here_ = nullptr;
}

}  // namespace conclave::front
