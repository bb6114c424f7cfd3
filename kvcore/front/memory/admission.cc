#include "conclave/front/memory/admission.h"

#include <algorithm>

namespace conclave::front {
namespace {

// A few milliseconds of work.
constexpr std::uint64_t kBytesPerTurn = 2 << 20;

Client::Waiters& waiters_for(Client& client, Need need) {
  return client.waiters[static_cast<std::size_t>(need)];
}

}  // namespace

bool AnswerWindow::is_open(const Share& share) const {
  return share.held().output() + reserved_bytes_ < share.account().bytes_max() / 6;
}

std::uint64_t AnswerWindow::reserve(std::uint64_t bytes_min) {
  const std::uint64_t bytes = std::max(expected_bytes_, bytes_min);
  reserved_bytes_ += bytes;
  return bytes;
}

void AnswerWindow::release(std::uint64_t reserved_bytes, std::uint64_t response_bytes) {
  reserved_bytes_ -= reserved_bytes;
  expected_bytes_ = std::max(response_bytes, expected_bytes_ - expected_bytes_ / 8);
}

bool Admission::allows(const Client& client, Need need) const {
  switch (need) {
    case Need::input:
      return client.share.may_receive();
    case Need::time:
      return spent_bytes_ < kBytesPerTurn;
    case Need::answer:
      return client.window.is_open(client.share);
  }
  return false;
}

bool Admission::admit(const std::shared_ptr<Client>& client, Waiter& waiter, Need need) {
  Client::Waiters& waiters = waiters_for(*client, need);
  if (waiters.empty() && allows(*client, need)) return true;
  waiters.push_back(waiter);
  if (!std::exchange(client->is_queued, true)) clients_.push_back(client);
  return false;
}

bool Admission::admit_waiters(Client& client) {
  bool any = false;
  for (const Need need : {Need::time, Need::input, Need::answer}) {
    Client::Waiters& waiters = waiters_for(client, need);
    while (!waiters.empty() && allows(client, need)) {
      Waiter& waiter = waiters.front();
      waiters.pop_front();
      waiter.on_admitted(need);
      any = true;
    }
  }
  return any;
}

bool Admission::begin_turn() {
  spent_bytes_ = 0;
  if (clients_.empty()) return false;
  bool any = false;
  // Connections for which this turn has no time left are the first in the next one.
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
