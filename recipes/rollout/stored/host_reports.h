#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <stop_token>
#include <string>
#include <utility>

#include "conclave/rollout/stored/entries.h"
#include "conclave/session/write_order.h"

namespace conclave::rollout {

inline constexpr const char* kWorkingActivity = "working";
inline constexpr const char* kRebootingActivity = "rebooting";
inline constexpr const char* kCheckingActivity = "checking";
inline constexpr const char* kReturningActivity = "returning";

// A host's current activity. It is for display, except in rules/needs.h and other_plans.h.
struct HostReport {
  std::string kind{};  // One of the values of RolloutHost::activity, such as "draining".
  std::string text{};
  std::string token{};  // The token of the host's permit, or empty if the host has no permit.
  std::int64_t since_ms = 0;
  // When the host last made this report, to within some minutes. Release 0.5 does not store it.
  std::int64_t repeated_ms = 0;
  std::string boot_id{};     // The boot in which the host wanted to reboot. Empty for other work.
  std::int64_t cluster = 0;  // The id of the cluster that the host wrote to, or 0 if unknown.

  void describe(session::FieldCodec& codec);
};

// A host's heartbeat. The next heartbeat is expected within `every`.
struct CheckIn {
  std::int64_t time_ms = 0;
  std::chrono::milliseconds every{};

  void describe(session::FieldCodec& codec);
};

// Writes one host's reports. A report must not delay an upgrade, so each request waits for at most
// a second, and errors are ignored. The store must outlive this object.
class HostReporter {
 public:
  // Pass `boot_id` only if the host requests a permit in order to reboot.
  HostReporter(Store& store, const std::string& rollout, std::string id, std::string boot_id = {})
      : store_(store), keys_(rollout), id_(std::move(id)), boot_id_(std::move(boot_id)) {}

  // Keeps the stored `since_ms` if the report's kind, token and boot are unchanged.
  void report(HostReport report) const;
  // Blocks until `stop`, and keeps the report attached to a lease meanwhile. So readers know that
  // the host is still waiting. If the process dies, the report expires after `ttl`.
  void keep_reporting(const HostReport& report, std::chrono::seconds ttl,
                      const std::stop_token& stop) const;
  void withdraw() const;
  // Under a standing plan, deletes the host's pending reboot request if it has since rebooted.
  void withdraw_before_boot(const std::string& boot_id) const;
  // Reports a postponed upgrade. The first postponement's time is kept until a success or boot.
  void report_postponed(std::string why) const;
  // Stores the time of a successful upgrade. A plan without a version stores no other result.
  void report_success() const;
  // Stores a CheckIn. Unlike the reports, this waits for `timeout`.
  // Errors: not_found if the rollout does not exist; those of a transaction.
  Result<void> check_in(std::chrono::milliseconds every, Duration timeout) const;

 private:
  // Returns whether the store has the report.
  bool write(const std::string& prefix, HostReport report, bool keeps_time,
             LeaseId lease = 0) const;
  Result<TxnResult> commit(const Txn& txn, const std::string& key, Duration timeout) const;

  Store& store_;
  Keys keys_;
  std::string id_;
  std::string boot_id_;
  mutable session::WriteOrder order_;
  mutable std::atomic<bool> is_in_doubt_ = false;  // a write may still arrive
};

}  // namespace conclave::rollout
