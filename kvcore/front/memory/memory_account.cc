#include "conclave/front/memory/memory_account.h"

#include <algorithm>

namespace conclave::front {
namespace {

std::uint64_t beyond(std::uint64_t bytes, std::uint64_t mark) {
  return bytes - std::min(bytes, mark);
}

}  // namespace

std::uint64_t Tally::output() const {
  return beyond(of(Use::response) + of(Use::unsent), overdrawn());
}

// Both parts shrink as more is kept, so that together they never exceed the account.
std::uint64_t MemoryAccount::input_bytes_max() const {
  return beyond(bytes_max_, held_.of(Use::kept)) / 4;
}

std::uint64_t MemoryAccount::output_bytes_max() const {
  return beyond(bytes_max_, held_.of(Use::kept)) / 3;
}

void Share::add(Use use, std::uint64_t bytes) {
  const auto index = static_cast<std::size_t>(use);
  held_.bytes_[index].fetch_add(bytes, std::memory_order_relaxed);
  account_->held_.bytes_[index].fetch_add(bytes, std::memory_order_relaxed);
}

bool Share::may_receive() const {
  const std::uint64_t own = held_.input();
  const std::uint64_t all = account_->held_.input();
  if (all == 0 || own < beyond(account_->input_bytes_max(), all) / 2) return true;
  if (own < all / 2) account_->is_demanded_.store(true, std::memory_order_relaxed);
  return false;
}

bool Share::has_output_room() const {
  return held_.output() < beyond(account_->output_bytes_max(), account_->held_.output()) / 2;
}

// If not, the connection waits only for itself.
bool Share::is_reading() const {
  return held_.of(Use::unsent) < account_->bytes_max_ / 32;
}

bool Share::may_overdraw(const Claim& response) const {
  if (response.ticket == 0) response.ticket = ++account_->tickets_;
  const std::uint64_t ticket = response.ticket;
  if (overdraws(nullptr) && ticket >= account_->next_overdraft_) return true;
  if (ticket > account_->last_waiting_) account_->last_waiting_ = ticket;
  return false;
}

bool Share::may_grow(const Claim* response) const {
  if (has_output_room() || overdraws(response)) return true;
  if (!is_reading()) return false;
  if (may_overdraw(*response)) return true;
  if (held_.overdrawn() == 0) account_->is_demanded_.store(true, std::memory_order_relaxed);
  return false;
}

void Share::set_overdrawn(std::uint64_t bytes) {
  held_.overdrawn_.store(bytes, std::memory_order_relaxed);
  account_->held_.overdrawn_.store(bytes, std::memory_order_relaxed);
}

void Share::note_growth(const Claim* response, std::uint64_t bytes) {
  if (!overdraws(response) && (has_output_room() || !is_reading())) return;
  const std::lock_guard lock(account_->overdraft_mutex_);
  if (!overdraws(response) && may_overdraw(*response)) {
    account_->overdrawer_ = response;
    account_->next_overdraft_ = 0;
  }
  if (overdraws(response)) set_overdrawn(bytes);
}

void Share::note_completion(const Claim* response) {
  if (!overdraws(response)) return;
  const Tally& all = account_->held_;
  if (all.output() + all.overdrawn() < account_->output_bytes_max()) end_overdraft(response);
}

void Share::note_sending() {
  if (held_.overdrawn() == 0) return;
  const std::lock_guard lock(account_->overdraft_mutex_);
  const std::uint64_t left = held_.of(Use::response) + held_.of(Use::unsent);
  if (left < held_.overdrawn()) set_overdrawn(left);
}

void Share::end_overdraft(const Claim* response) {
  if (!overdraws(response)) return;
  const std::lock_guard lock(account_->overdraft_mutex_);
  if (!overdraws(response)) return;
  set_overdrawn(0);
  account_->overdrawer_ = nullptr;
}

}  // namespace conclave::front
