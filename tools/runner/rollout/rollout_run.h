#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "conclave/rollout/rollout.h"
#include "conclave/runner/permit/permit_files.h"
#include "conclave/runner/run_end.h"

namespace conclave::runner {

// The exit status by which a command says "not now" (EX_TEMPFAIL).
inline constexpr int kNotNowStatus = 75;
// If a host is still up this long after its command failed, a shutdown was not the cause.
inline constexpr std::chrono::milliseconds kShutdownMax = std::chrono::minutes(5);

// A point in time, given as a boot id and the time since that boot.
struct Boot {
  std::string id{};
  std::int64_t uptime_ms = 0;
};

// A host's local record of its progress under a rollout's permit. The host saves the record after
// each change, so that any later process can take the next step; see rollout_host.h.
struct RolloutRun {
  static constexpr std::string_view kFilePrefix = "rollout-";
  static PermitFiles files(Disk& disk, const std::string& rollout, const std::string& id);

  enum class Phase : std::uint8_t {  // stored by name
    working,                         // the command has yet to run or to resume
    rebooting,                       // the command has ended, and the host has not rebooted since
    checking,                        // the command has succeeded, and the host must pass its check
    ending,                          // the run is over, but the store may not have `result` yet
    ended,  // the store has `result`; the record is kept in case the store is restored
  };
  std::string permit{};   // the encoded permit, from RolloutPermit::saved
  std::string version{};  // the version to install; empty if the plan has no version
  std::string machine_id{};
  bool needs_reboot = false;  // true while the run still requires a reboot
  bool has_booted = false;  // true if the host rebooted in this run, or in the run that it resumes
  std::int64_t starts = 0;  // how often the command has started under this permit
  Phase phase = Phase::working;
  Boot boot{};  // when the command last started or ended, or a reboot began; else empty
  // The run's result. In the phase `rebooting`, it is the result to record if no reboot follows.
  RolloutResult result{};
  // True if the drain may end without a check, because no command has changed the drained host.
  bool may_undo_drain = false;
  // True if the run has failed before, and continues only because an operator used `retry`.
  bool is_retry = false;
  std::vector<std::string> warnings{};  // messages that the operator sees if the run succeeds
  bool reboots_if_needed = false;  // if true, Conclave reboots the host after the command succeeds
  std::int64_t not_now_ms = 0;     // when the command last exited with 75 on the drained host
  // True if this run or an earlier run has drained the host, and the drain has not been ended.
  bool is_drained = false;
  // The override keys of the undrained instances that were up before the command, and so must be up
  // after it. The list is cleared on success, or if the host is unchanged.
  std::vector<std::string> awaited{};

  // Returns whether the command ended so recently that the host may still be about to shut down.
  bool expects_shutdown(const Boot& now) const {
    return phase == Phase::rebooting && now.id == boot.id &&
           now.uptime_ms - boot.uptime_ms < kShutdownMax.count();
  }
  // Call this when a new process has loaded the run. It advances the phase if the host rebooted.
  void resume(const Boot& now, bool has_checkpoint);
  void begin_command(const Boot& now);
  // Call this when the command has ended. If it was interrupted, the phase remains `working`.
  void end_command(const CommandEnd& end, const Boot& now);
  // Call this if the command failed under --reboot, but the shutdown may have caused the failure.
  void blame_shutdown();
  void end_check(Settled settled);
  // Ends the run without a success or a failure.
  void postpone(std::string why);
  // Ends the run with a failure. The host keeps its permit.
  void break_off(std::string why);
  // Adds a warning. `text` is displayed after the words "HOST warns that".
  void warn(const std::string& text);
  void recorded();

  // Returns whether the next run, which installs `next_version`, may use this run's checkpoint.
  bool leaves_checkpoint_for(const std::string& next_version) const;
  // Returns the run for the next permit. If the store has merely lost this run's success, the new
  // run starts in the phase `ending`. Set `has_checkpoint` if it inherits this run's checkpoint.
  RolloutRun successor(const RolloutPermit& given, const std::string& on_host, bool reboots,
                       bool has_checkpoint) const;

  void describe(session::FieldCodec& codec);
  std::string encode() const;
  static std::optional<RolloutRun> decode(std::string_view text);
};

}  // namespace conclave::runner
