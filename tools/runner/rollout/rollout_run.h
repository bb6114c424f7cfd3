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
// A host that is still up this long after its command has failed was not going down.
inline constexpr std::chrono::milliseconds kLongestShutdown = std::chrono::minutes(5);

// A moment in one of the host's boots.
struct Boot {
  std::string id{};
  std::int64_t uptime_ms = 0;
};

// A host's record of how far it has come with a permit of a rollout. The host saves it after each
// change, so that any later process can take the next step; see rollout_host.h.
struct RolloutRun {
  static constexpr std::string_view kFilePrefix = "rollout-";
  static PermitFiles files(Disk& disk, const std::string& rollout, const std::string& id);

  enum class Phase : std::uint8_t {
    working,    // the command has to run, or to go on
    rebooting,  // it has ended, and the host has not booted since
    checking,   // it has succeeded; the host has to prove healthy
    ending,     // the store may not have `result` yet
    ended,      // it has; kept for a store that is restored from a backup
  };
  std::string permit{};   // RolloutPermit::saved
  std::string version{};  // empty: the plan is standing
  std::string machine_id{};
  bool needs_reboot = false;  // until the host has booted
  bool has_booted = false;    // for this permit, or for the one whose checkpoint it goes on from
  std::int64_t starts = 0;    // of the command under this permit
  Phase phase = Phase::working;
  Boot boot{};  // of the command's latest start or end; without an id it has not begun
  // While rebooting: what counts if the host does not go down.
  RolloutResult result{};
  // This run has drained a host that was in service, and no command has changed the host since.
  bool may_undo_drain = false;
  // The run has broken off before, so only an operator's `retry` has let it go on.
  bool is_retry = false;
  std::vector<std::string> warnings{};  // for the operator, together with a success
  bool reboots_if_needed = false;       // Conclave reboots the host, after the command's success
  std::int64_t not_now_ms = 0;          // see rollout::GroupSurvey
  // This run or an earlier one has drained the host, and none has ended that drain since.
  bool is_drained = false;
  // The override keys of the instances that were up before the command, and were not drained. A
  // drain itself records that for the others. Only a success or an untouched host clears the list.
  std::vector<std::string> awaited{};

  // Whether the command has ended so recently that the host may go down at any moment.
  bool expects_shutdown(const Boot& now) const {
    return phase == Phase::rebooting && now.id == boot.id &&
           now.uptime_ms - boot.uptime_ms < kLongestShutdown.count();
  }
  // A new process has found the run.
  void resume(const Boot& now, bool has_checkpoint);
  void begin_command(const Boot& now);
  // An interrupted command leaves the run `working`, and an interrupted check `checking`.
  void end_command(const CommandEnd& end, const Boot& now);
  // The command has failed under --reboot, but the shutdown may have caused that.
  void blame_shutdown();
  void end_check(Settled settled);
  // Ends the run without a success or a failure.
  void postpone(std::string why);
  // Ends it with a failure after which the host keeps its permit.
  void break_off(std::string why);
  // Adds a warning, which follows the words "HOST warns that".
  void warn(const std::string& text);
  // The store has the result.
  void recorded();

  // Whether the checkpoint of this run serves the next permit, which is for `next_version`.
  bool leaves_checkpoint_for(const std::string& next_version) const;
  // The run under the next permit; `ending` at once if the store has only forgotten this one's
  // success. `has_checkpoint`: this run has left it one.
  RolloutRun successor(const RolloutPermit& given, const std::string& on_host, bool reboots,
                       bool has_checkpoint) const;

  std::string encode() const;
  // nullopt: the text is damaged.
  static std::optional<RolloutRun> decode(std::string_view text);
};

}  // namespace conclave::runner
