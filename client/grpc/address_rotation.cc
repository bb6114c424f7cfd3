#include "conclave/client/grpc/address_rotation.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "conclave/base/os/signal_mask.h"

namespace conclave::client {
namespace {

constexpr Duration kLookupPollInterval = std::chrono::milliseconds(5);
// A renewal may be waiting for the new connection.
constexpr Duration kLookupWaitMax = std::chrono::milliseconds(200);

}  // namespace

AddressRotation::AddressRotation(Executor& executor, std::string host, Duration timeout,
                                 std::uint64_t first_turn)
    : executor_(executor), host_(std::move(host)), timeout_(timeout), turn_(first_turn) {}

void AddressRotation::next(Done done) {
  waiters_.push_back(std::move(done));
  if (timer_ != 0) return;
  refresh();
  poll(executor_.now() + std::min(timeout_, kLookupWaitMax));
}

void AddressRotation::refresh() {
  take_responses();  // from a lookup that finished after we had stopped waiting
  if (lookups_.is_busy()) return;
  // The lookup's thread inherits the mask.
  const ScopedSignalMask blocked;
  lookups_.ask(host_);
}

void AddressRotation::take_responses() {
  for (const HostLookups::Answer& response : lookups_.take_responses()) {
    if (!response.addresses) continue;
    ips_.clear();
    for (const SocketAddress& address : *response.addresses) ips_.push_back(address.ip());
  }
}

void AddressRotation::poll(Instant deadline) {
  timer_ = executor_.run_at(executor_.now() + kLookupPollInterval, [this, deadline] {
    take_responses();
    if (lookups_.is_busy() && executor_.now() < deadline) return poll(deadline);
    timer_ = 0;
    for (const Done& done : std::exchange(waiters_, {})) done(address_in_turn(ips_, turn_++));
  });
}

std::string address_in_turn(std::vector<std::string> ips, std::uint64_t turn) {
  // An endpoint cannot name an address with an interface, such as "fe80::1%eth0".
  std::erase_if(ips, [](const std::string& ip) { return ip.contains('%'); });
  if (ips.size() < 2) return "";
  std::ranges::sort(ips);
  return ips[turn % ips.size()];
}

}  // namespace conclave::client
