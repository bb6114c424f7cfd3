#include "conclave/rollout/stored/host_reports.h"

#include <algorithm>
#include <chrono>

#include "conclave/base/os/stop.h"
#include "conclave/session/await.h"
#include "conclave/session/store_calls.h"

namespace conclave::rollout {
namespace {

constexpr std::chrono::seconds kReportTimeout(1);
// A host that asks every few seconds stores an unchanged report only this often.
constexpr std::int64_t kRepeatIntervalMs = 600'000;
constexpr Duration kRenewalIntervalMax = std::chrono::seconds(3);

// Renews `lease`, or grants a new lease if it is 0 or has expired. Returns 0 if the grant fails.
LeaseId renewed_lease(Store& store, LeaseId lease, std::chrono::seconds ttl) {
  const Instant deadline = store.executor().now() + kReportTimeout;
  if (lease != 0) {
    const auto renewal = session::await_call<Renewal>(store, {deadline}, &Store::renew, lease);
    if (renewal || renewal.error().code != Errc::not_found) return lease;
  }
  const auto grant = session::await_call<Grant>(store, {deadline}, &Store::grant, ttl, LeaseId{0});
  return grant ? grant->id : 0;
}

}  // namespace

void HostReport::describe(session::FieldCodec& codec) {
  codec.always("kind", kind);
  codec.if_set("text", text);
  codec.if_set("token", token);
  codec.always("since_ms", since_ms);
  codec.if_set("repeated_ms", repeated_ms);
  codec.if_set("boot_id", boot_id);
  codec.if_set_unbounded("cluster", cluster);
}

void CheckIn::describe(session::FieldCodec& codec) {
  codec.always("time_ms", time_ms);
  codec.always("every_ms", every);
}

Result<TxnResult> HostReporter::commit(const Txn& txn, const std::string& key,
                                       Duration timeout) const {
  Result<TxnResult> response = order_.commit(store_, txn, key, timeout);
  if (!response && response.error().code == Errc::unknown_outcome) is_in_doubt_ = true;
  return response;
}

bool HostReporter::write(const std::string& prefix, HostReport report, bool keeps_time,
                         LeaseId lease) const {
  const std::string key = Keys::of(prefix, id_);
  report.since_ms = report.repeated_ms = store_.executor().wall_clock_ms();
  if (report.token.empty()) report.boot_id = boot_id_;
  report.cluster = static_cast<std::int64_t>(store_.cluster_id());
  Txn txn{.compares = {exists(keys_.plan)}};
  if (keeps_time) {
    const Result<GetResult> read = session::read(store_, {.key = key}, kReportTimeout);
    if (!read) return false;
    order_.note_revision(read->revision);
    for (const KeyValue& kv : read->kvs) {
      txn.compares.push_back(exists(key));  // a late write must not undo withdraw()
      const auto stored = session::decode_record<HostReport>(session::Fields::of(kv.value));
      if (stored.kind != report.kind || stored.token != report.token) continue;
      if (!stored.boot_id.empty() && stored.boot_id != report.boot_id) continue;
      const bool is_recent = report.repeated_ms - stored.repeated_ms < kRepeatIntervalMs;
      const bool is_same = stored.text == report.text && stored.cluster == report.cluster;
      if (is_same && kv.lease == lease && is_recent && !is_in_doubt_) return true;
      report.since_ms = stored.since_ms;
    }
  }
  txn.success.emplace_back(Put{key, session::encode_record(report), lease});
  const Result<TxnResult> written = commit(txn, key, kReportTimeout);
  return written && written->succeeded;
}

void HostReporter::report(HostReport report) const {
  write(keys_.reports, std::move(report), /*keeps_time=*/true);
}

void HostReporter::keep_reporting(const HostReport& report, std::chrono::seconds ttl,
                                  const std::stop_token& stop) const {
  LeaseId lease = 0;
  LeaseId reported_on = 0;
  do {
    lease = renewed_lease(store_, lease, ttl);
    if (lease != 0 && lease != reported_on &&
        write(keys_.reports, report, /*keeps_time=*/true, lease)) {
      reported_on = lease;
    }
  } while (sleep_for(std::min(Duration(ttl) / 3, kRenewalIntervalMax), stop));
}

void HostReporter::withdraw() const {
  const std::string key = Keys::of(keys_.reports, id_);
  static_cast<void>(commit({.success = {Delete{key}}}, key, kReportTimeout));
}

void HostReporter::withdraw_before_boot(const std::string& boot_id) const {
  const auto stored = [this](const std::string& key) {
    const Result<GetResult> read = session::read(store_, {.key = key}, kReportTimeout);
    return read && !read->kvs.empty() ? read->kvs.front() : KeyValue{};
  };
  for (const std::string& prefix : {keys_.reports, keys_.postponements}) {
    const KeyValue kv = stored(Keys::of(prefix, id_));
    const auto report = session::decode_record<HostReport>(session::Fields::of(kv.value));
    if (boot_id.empty() || report.boot_id.empty() || report.boot_id == boot_id) continue;
    const std::optional<StoredPlan> plan = StoredPlan::decode(stored(keys_.plan).value);
    if (!plan || !plan->terms.is_standing()) return;
    Txn txn{.compares = {modified_at(kv.key, kv.mod_revision)}, .success = {Delete{kv.key}}};
    if (prefix == keys_.reports) txn.success.emplace_back(Delete{Keys::of(keys_.notes, id_)});
    static_cast<void>(session::commit(store_, std::move(txn), kReportTimeout));
  }
}

void HostReporter::report_postponed(std::string why) const {
  withdraw();
  write(keys_.postponements, {"postponed", std::move(why)}, /*keeps_time=*/true);
}

void HostReporter::report_success() const {
  write(keys_.successes, {"done"}, /*keeps_time=*/false);
}

Result<void> HostReporter::check_in(std::chrono::milliseconds every, Duration timeout) const {
  const Put put{Keys::of(keys_.check_ins, id_),
                session::encode_record(CheckIn{store_.executor().wall_clock_ms(), every})};
  const Result<TxnResult> written =
      commit({.compares = {exists(keys_.plan)}, .success = {put}}, put.key, timeout);
  if (!written) return written.error();
  return written->succeeded ? Result<void>() : no_such_rollout(keys_);
}

}  // namespace conclave::rollout
