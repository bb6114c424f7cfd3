#include "conclave/runner/rollout/rollout_run.h"

#include <algorithm>
#include <utility>

#include <sys/wait.h>

#include "conclave/base/bytes.h"
#include "conclave/base/crc32c.h"
#include "conclave/base/printing.h"
#include "conclave/session/fields.h"

namespace conclave::runner {

using RunKind = RolloutResult::Kind;

PermitFiles RolloutRun::files(Disk& disk, const std::string& rollout, const std::string& id) {
  return {disk, std::string(kFilePrefix) + hex(crc32c(rollout)) + "-" + hex(crc32c(id))};
}

void RolloutRun::resume(const Boot& now, bool has_checkpoint) {
  if (!needs_reboot || boot.id.empty() || phase > Phase::rebooting) return;
  if (boot.id != now.id) {
    // Without a checkpoint, rerunning the command would start over and cause a reboot loop.
    phase = has_checkpoint && !reboots_if_needed ? Phase::working : Phase::checking;
    needs_reboot = false;
    has_booted = true;
    result = {};
  } else if (phase == Phase::rebooting && result.kind == RunKind::broken &&
             !expects_shutdown(now)) {
    phase = Phase::ending;
  } else if (phase == Phase::rebooting && !reboots_if_needed &&
             std::chrono::milliseconds(now.uptime_ms - boot.uptime_ms) >= std::chrono::days(1) &&
             RolloutPermit::restore(permit).value().deadline_ms == 0) {
    // The command may have scheduled its reboot for the night, so this wait is long.
    break_off("its boot id has not changed for a day; in a container, give --boot-id-file");
  }
}

void RolloutRun::begin_command(const Boot& now) {
  boot = now;
  ++starts;
  may_undo_drain = false;
}

void RolloutRun::end_command(const CommandEnd& end, const Boot& now) {
  boot = now;
  if (!end.started && starts > 0) --starts;
  const RunResult plain = result_of({.end = end, .durable = true});
  if (plain.frees && WIFEXITED(end.wait_status) && WEXITSTATUS(end.wait_status) == kNotNowStatus) {
    return postpone("not now (exit status 75)");
  }
  if (needs_reboot && end.started && end.cause != EndCause::overtime) {
    phase = Phase::rebooting;
    result = {};
    if (plain.is_success()) return;
    break_off(plain.is_pause() ? "interrupted" : plain.failure);
    if (plain.is_pause() || end.cause == EndCause::abandoned) blame_shutdown();
  } else if (plain.is_success()) {
    needs_reboot = reboots_if_needed;
    phase = needs_reboot ? Phase::rebooting : Phase::checking;
  } else if (!plain.is_pause()) {
    phase = Phase::ending;
    result = {plain.frees ? RunKind::failure : RunKind::broken, plain.failure};
  }
}

void RolloutRun::blame_shutdown() {
  phase = Phase::rebooting;
  result.reason += ", and no reboot followed";
}

void RolloutRun::end_check(Settled settled) {
  if (settled == Settled::interrupted || settled == Settled::lost) return;
  phase = Phase::ending;
  result = {};
  if (settled == Settled::check_cannot_run) break_off("its check cannot be run");
  if (settled == Settled::timed_out)
    break_off("--until has not succeeded in ten minutes; a --deadline allows longer");
}

void RolloutRun::postpone(std::string why) {
  phase = Phase::ending;
  result = {RunKind::postponed, std::move(why)};
}

void RolloutRun::break_off(std::string why) {
  phase = Phase::ending;
  result = {RunKind::broken, std::move(why)};
}

void RolloutRun::warn(const std::string& text) {
  if (!std::ranges::contains(warnings, text)) warnings.push_back(text);
}

void RolloutRun::recorded() {
  if (result.kind != RunKind::broken) {
    phase = Phase::ended;
    return;
  }
  // The permit stays held. After a retry the command runs again, even if the host has rebooted.
  phase = Phase::working;
  result = {};
  boot = {};
  is_retry = true;
  // A host that has yet to reboot starts over, and so must wait for a maintenance window.
  starts = needs_reboot ? 0 : std::min<std::int64_t>(starts, 1);
  if (reboots_if_needed) needs_reboot = false;
}

bool RolloutRun::leaves_checkpoint_for(const std::string& next_version) const {
  return !version.empty() && version == next_version && result.kind != RunKind::success;
}

RolloutRun RolloutRun::successor(const RolloutPermit& given, const std::string& on_host,
                                 bool reboots, bool has_checkpoint) const {
  // A command that resumes from a checkpoint after its reboot will not reboot again.
  const bool booted = has_booted && has_checkpoint;
  const Result<RolloutPermit> earlier = RolloutPermit::restore(permit);
  const bool is_done = phase == Phase::ended && result.kind == RunKind::success && earlier &&
                       given.repeats(*earlier);
  return {.permit = given.saved,
          .version = given.version,
          .machine_id = on_host,
          .needs_reboot = reboots && !booted,
          .has_booted = booted,
          .phase = is_done ? Phase::ending : Phase::working,
          .is_drained = is_drained,
          .awaited = awaited};
}

// Lists the fields that are stored unchanged. encode() and decode() convert the other fields.
void RolloutRun::describe(session::FieldCodec& codec) {
  codec.always("permit", permit);
  codec.always("version", version);
  codec.always("machine", machine_id);
  codec.always("boot_id", boot.id);
  codec.always("uptime_ms", boot.uptime_ms);
  codec.always("reason", result.reason);
  codec.if_set("output", result.output);
  codec.if_set("may_undo_drain", may_undo_drain);
  codec.if_set("is_drained", is_drained);
  codec.if_set("is_retry", is_retry);
  codec.if_set("reboots_if_needed", reboots_if_needed);
  codec.if_set("not_now_ms", not_now_ms);
  codec.if_set("warnings", warnings);
  codec.if_set("awaited", awaited);
}

std::string RolloutRun::encode() const {
  session::Fields fields;
  fields.set("needs_reboot", needs_reboot ? 1 : 0);
  fields.set("has_booted", has_booted ? 1 : 0);
  fields.set("starts", starts);
  fields.set("phase", std::string(enumerator_name(phase)));
  fields.set("result", std::string(enumerator_name(result.kind)));
  return with_checksum(session::Fields::of(session::encode_record(*this, fields)));
}

std::optional<RolloutRun> RolloutRun::decode(std::string_view text) {
  const std::optional<session::Fields> fields = verified_fields(text);
  if (!fields || !RolloutPermit::restore(fields->text("permit"))) return std::nullopt;
  const auto phase = enumerator_named<Phase>(fields->text("phase"));
  const auto kind = enumerator_named<RunKind>(fields->text("result"));
  if (!phase || !kind) return std::nullopt;
  return session::decode_record(*fields,
                                RolloutRun{.needs_reboot = fields->text("needs_reboot") == "1",
                                           .has_booted = fields->text("has_booted") == "1",
                                           .starts = fields->number("starts").value_or(1),
                                           .phase = *phase,
                                           .result = {*kind}});
}

}  // namespace conclave::runner
