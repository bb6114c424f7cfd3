#pragma once

#include <cstdint>
#include <string>
#include <utility>

#include "conclave/rollout/entries.h"

namespace conclave::rollout {

inline constexpr const char* kRebootingActivity = "rebooting";

// A host's report of what it is doing. It is only displayed, and never affects who gets a permit.
struct HostReport {
  std::string kind{};  // One of the values of RolloutHost::activity, such as "draining".
  std::string text{};
  std::string token{};  // The token of the host's permit, or empty if the host has no permit.
  std::int64_t since_ms = 0;

  void describe(session::FieldCodec& codec);
};

// Writes one host's reports. A report must not delay an upgrade, so each request waits for at most
// a second, and errors are ignored. The store must outlive this object.
class HostReporter {
 public:
  HostReporter(Store& store, const std::string& rollout, std::string id)
      : store_(store), keys_(rollout), id_(std::move(id)) {}

  // Keeps the stored `since_ms` if the report's kind and token are unchanged.
  void report(HostReport report) const;
  void withdraw() const;
  // Reports a postponed upgrade. The time of the first postponement stays until the host succeeds.
  void report_postponed(std::string why) const;
  // Stores the time of a successful upgrade. A plan without a version has no other trace of it.
  void report_success() const;

 private:
  void write(const std::string& prefix, HostReport report, bool keeps_time) const;

  Store& store_;
  Keys keys_;
  std::string id_;
};

}  // namespace conclave::rollout
