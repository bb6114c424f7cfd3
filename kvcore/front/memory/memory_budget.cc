#include "conclave/front/memory/memory_budget.h"

#include <algorithm>

namespace conclave::front {
namespace {

std::uint64_t beyond(std::uint64_t bytes, std::uint64_t mark) {
  return bytes - std::min(bytes, mark);
}

}  // namespace

std::uint64_t MemoryUsage::output() const {
  return beyond(of(MemoryKind::response) + of(MemoryKind::unsent), overcommitted());
}

// The input and output limits shrink as retained memory grows, so the sum stays within the budget.
std::uint64_t MemoryBudget::input_bytes_max() const {
  return beyond(bytes_max_, held_.of(MemoryKind::retained)) / 4;
}

std::uint64_t MemoryBudget::output_bytes_max() const {
  return beyond(bytes_max_, held_.of(MemoryKind::retained)) / 3;
}

void BudgetShare::add(MemoryKind kind, std::uint64_t bytes) {
  const auto index = static_cast<std::size_t>(kind);
  held_.bytes_[index].fetch_add(bytes, std::memory_order_relaxed);
  budget_->held_.bytes_[index].fetch_add(bytes, std::memory_order_relaxed);
}

bool BudgetShare::may_receive() const {
  const std::uint64_t own = held_.input();
  const std::uint64_t all = budget_->held_.input();
  if (all == 0 || own < beyond(budget_->input_bytes_max(), all) / 2) return true;
  if (own < all / 2) budget_->is_under_pressure_.store(true, std::memory_order_relaxed);
  return false;
}

bool BudgetShare::has_output_room() const {
  return held_.output() < beyond(budget_->output_bytes_max(), budget_->held_.output()) / 2;
}

// False if the client has many unread responses, and so is itself the reason why its calls wait.
bool BudgetShare::is_reading() const {
  return held_.of(MemoryKind::unsent) < budget_->bytes_max_ / 32;
}

bool BudgetShare::may_overcommit(const OvercommitRequest& response) const {
  if (response.ticket == 0) response.ticket = ++budget_->tickets_;
  const std::uint64_t ticket = response.ticket;
  if (overcommits(nullptr) && ticket >= budget_->next_overcommit_) return true;
  if (ticket > budget_->last_waiting_) budget_->last_waiting_ = ticket;
  return false;
}

bool BudgetShare::may_grow(const OvercommitRequest* response) const {
  if (has_output_room() || overcommits(response)) return true;
  if (!is_reading()) return false;
  if (may_overcommit(*response)) return true;
  if (held_.overcommitted() == 0)
    budget_->is_under_pressure_.store(true, std::memory_order_relaxed);
  return false;
}

void BudgetShare::set_overcommitted(std::uint64_t bytes) {
  held_.overcommitted_.store(bytes, std::memory_order_relaxed);
  budget_->held_.overcommitted_.store(bytes, std::memory_order_relaxed);
}

void BudgetShare::note_growth(const OvercommitRequest* response, std::uint64_t bytes) {
  if (!overcommits(response) && (has_output_room() || !is_reading())) return;
  const std::lock_guard lock(budget_->overcommit_mutex_);
  if (!overcommits(response) && may_overcommit(*response)) {
    budget_->overcommitter_ = response;
    budget_->next_overcommit_ = 0;
  }
  if (overcommits(response)) set_overcommitted(bytes);
}

void BudgetShare::note_completion(const OvercommitRequest* response) {
  if (!overcommits(response)) return;
  const MemoryUsage& all = budget_->held_;
  if (all.output() + all.overcommitted() < budget_->output_bytes_max()) end_overcommit(response);
}

void BudgetShare::note_sending() {
  if (held_.overcommitted() == 0) return;
  const std::lock_guard lock(budget_->overcommit_mutex_);
  const std::uint64_t left = held_.of(MemoryKind::response) + held_.of(MemoryKind::unsent);
  if (left < held_.overcommitted()) set_overcommitted(left);
}

void BudgetShare::end_overcommit(const OvercommitRequest* response) {
  if (!overcommits(response)) return;
  const std::lock_guard lock(budget_->overcommit_mutex_);
  if (!overcommits(response)) return;
  set_overcommitted(0);
  budget_->overcommitter_ = nullptr;
}

}  // namespace conclave::front
