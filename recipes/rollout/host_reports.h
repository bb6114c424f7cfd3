#pragma once

#include <cstdint>
#include <string>
#include <utility>

#include "conclave/rollout/entries.h"

namespace conclave::rollout {

// What a host tells operators about itself. No decision depends on it.
struct HostReport {
  std::string kind{};  // as RolloutHost::activity
  std::string text{};
  std::string token{};  // of the permit that it is about; empty: the host has none
  std::int64_t since_ms = 0;

  void describe(session::FieldCodec& codec);
};

// Writes one host's reports. A report must not hold an upgrade up, so each request waits for a
// second at most, and errors are ignored. The store must outlive this object.
class HostReporter {
 public:
  HostReporter(Store& store, const std::string& rollout, std::string id)
      : store_(store), keys_(rollout), id_(std::move(id)) {}

  // Its time stays as long as the kind and the token do.
  void report(HostReport report) const;
  void withdraw() const;
  // The host has declined its turn. The time of the first such report stays until it succeeds.
  void report_postponed(std::string why) const;
  // For a standing plan, which keeps no results.
  void report_success() const;

 private:
  void write(const std::string& prefix, HostReport report, bool keeps_time) const;

  Store& store_;
  Keys keys_;
  std::string id_;
};

}  // namespace conclave::rollout
