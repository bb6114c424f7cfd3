#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <set>
#include <span>
#include <string>
#include <vector>

#include "conclave/store/types.h"

namespace os_upgrade {

struct Limits {
  std::size_t at_once = 0;
  std::size_t at_once_in_rack = 0;
  std::vector<std::size_t> waves{};  // the hosts that may have begun in all, but for the last wave
};

// Judges a rollout by the store's history alone. After every revision:
//
// - no more hosts than the limits allow have a permit;
// - no more hosts than the limits allow are out of service, with or without a permit;
// - every host that is out of service has a permit;
// - nobody has got a permit while failures had stopped the rollout;
// - nobody has begun a wave while a host of the one before had a permit.
//
// It knows where the hosts' records and the rollout's keys stand, and shares no code with the
// recipe. Pure. Not thread-safe.
class Verdict {
 public:
  explicit Verdict(Limits limits) : limits_(limits) {}

  // Takes all events of one revision. The revisions come in order.
  void see(std::int64_t revision, std::span<const conclave::Event> events);

  // A sentence for each broken promise, however long it stayed broken.
  const std::vector<std::string>& violations() const { return violations_; }
  // The most hosts that were out of service at one revision.
  std::size_t most_at_once() const { return most_at_once_; }
  std::size_t most_in_rack() const { return most_in_rack_; }
  // How many hosts run that release now.
  std::size_t hosts_with(const std::string& release) const;

 private:
  using Hosts = std::vector<std::string>;  // "rack-3/host-27"

  void apply(const conclave::Event& event);
  Hosts with_permit() const;
  Hosts out_of_service() const;
  // `what` they do: "have permits".
  void check_limits(std::int64_t revision, const Hosts& hosts, const std::string& what);
  void complain(std::int64_t revision, const std::string& what);

  const Limits limits_;
  bool stopped_ = false;
  std::string release_;
  std::set<std::string> begun_;                 // with that release
  std::map<std::string, std::string> permits_;  // the host, by key
  std::map<std::string, std::string> records_;  // the release that it runs, by host
  std::set<std::string> complaints_;
  std::vector<std::string> violations_;
  std::size_t most_at_once_ = 0;
  std::size_t most_in_rack_ = 0;
};

}  // namespace os_upgrade
