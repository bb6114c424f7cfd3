#include "conclave/front/memory/admission.h"

#include <algorithm>

namespace conclave::front {
namespace {

// Inflating or decoding this much takes a few milliseconds.
constexpr std::uint64_t kBytesPerTurn = 2 << 20;

Client::Waiters& waiters_for(Client& client, Resource resource) {
  return client.waiters[static_cast<std::size_t>(resource)];
}

}  // namespace

bool ResponseWindow::is_open(const BudgetShare& share) const {
  return share.held().output() + reserved_bytes_ < share.budget().bytes_max() / 6;
}

std::uint64_t ResponseWindow::reserve(std::uint64_t bytes_min) {
  const std::uint64_t bytes = std::max(expected_bytes_, bytes_min);
  reserved_bytes_ += bytes;
  return bytes;
}

void ResponseWindow::release(std::uint64_t reserved_bytes, std::uint64_t response_bytes) {
  reserved_bytes_ -= reserved_bytes;
  expected_bytes_ = std::max(response_bytes, expected_bytes_ - expected_bytes_ / 8);
}

bool Admission::allows(const Client& client, Resource resource) const {
  switch (resource) {
    case Resource::input:
      return client.share.may_receive();
    case Resource::time:
      return spent_bytes_ < kBytesPerTurn;
    case Resource::response:
      return client.window.is_open(client.share);
  }
  return false;
}

bool Admission::admit(const std::shared_ptr<Client>& client, Waiter& waiter, Resource resource) {
  Client::Waiters& waiters = waiters_for(*client, resource);
  if (waiters.empty() && allows(*client, resource)) return true;
  waiters.push_back(waiter);
  if (!std::exchange(client->is_queued, true)) clients_.push_back(client);
  return false;
}

bool Admission::admit_waiters(Client& client) {
  bool any = false;
  for (const Resource resource : {Resource::time, Resource::input, Resource::response}) {
    Client::Waiters& waiters = waiters_for(client, resource);
    while (!waiters.empty() && allows(client, resource)) {
      Waiter& waiter = waiters.front();
      waiters.pop_front();
      waiter.on_admitted(resource);
      any = true;
    }
  }
  return any;
}

bool Admission::begin_turn() {
  spent_bytes_ = 0;
  if (clients_.empty()) return false;
  bool any = false;
  // Connections that get no processor time in this loop iteration go first in the next iteration.
  for (std::size_t left = clients_.size(); left > 0 && spent_bytes_ < kBytesPerTurn; --left) {
    std::shared_ptr<Client> client = std::move(clients_.front());
    clients_.pop_front();
    any = admit_waiters(*client) || any;
    client->is_queued = !std::ranges::all_of(client->waiters, &Client::Waiters::empty);
    if (client->is_queued) clients_.push_back(std::move(client));
  }
  return any;
}

}  // namespace conclave::front
