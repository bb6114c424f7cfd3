#include "conclave/rollout/host_reports.h"

#include <chrono>

#include "conclave/session/store_calls.h"

namespace conclave::rollout {
namespace {

constexpr std::chrono::seconds kReportTimeout(1);

}  // namespace

void HostReport::describe(session::FieldCodec& codec) {
  codec.always("kind", kind);
  codec.if_set("text", text);
  codec.if_set("token", token);
  codec.always("since_ms", since_ms);
}

void HostReporter::write(const std::string& prefix, HostReport report, bool keeps_time) const {
  const std::string key = Keys::of(prefix, id_);
  report.since_ms = store_.executor().wall_clock_ms();
  if (keeps_time) {
    const Result<GetResult> read = session::read(store_, {.key = key}, kReportTimeout);
    if (!read) return;
    for (const KeyValue& kv : read->kvs) {
      const auto stored = session::decode_record<HostReport>(session::Fields::of(kv.value));
      if (stored.kind != report.kind || stored.token != report.token) continue;
      if (stored.text == report.text) return;
      report.since_ms = stored.since_ms;
    }
  }
  Txn txn{.compares = {exists(keys_.plan)}, .success = {Put{key, session::encode_record(report)}}};
  static_cast<void>(session::commit(store_, std::move(txn), kReportTimeout));
}

void HostReporter::report(HostReport report) const {
  write(keys_.reports, std::move(report), /*keeps_time=*/true);
}

void HostReporter::withdraw() const {
  Txn txn{.success = {Delete{Keys::of(keys_.reports, id_)}}};
  static_cast<void>(session::commit(store_, std::move(txn), kReportTimeout));
}

void HostReporter::report_postponed(std::string why) const {
  withdraw();
  write(keys_.postponements, {"postponed", std::move(why)}, /*keeps_time=*/true);
}

void HostReporter::report_success() const {
  write(keys_.successes, {"done"}, /*keeps_time=*/false);
}

}  // namespace conclave::rollout
