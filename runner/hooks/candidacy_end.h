#pragma once

#include <cstdint>
#include <optional>

#include "conclave/election/standing/role.h"
#include "conclave/runner/run_end.h"

namespace conclave::runner {

// How the process of a candidate ends. Pure.

struct CandidacyEnding {
  std::optional<election::StopReason> last_term{};  // nullopt: it has never led
  bool owes_demotion = false;                       // and has a hook for it
  bool guardian_failed = false;
  bool stays = false;
  bool has_command = false;
  bool command_started = false;  // in the last term
  bool command_ended_itself = false;
  int signal = 0;  // the one that asked for the end; 0: none
};

struct CandidacyEnd {
  enum class Kind : std::uint8_t {
    plain,        // nothing is left to say
    undemoted,    // the service may still act as the leader
    gave_up,      // for the reason of its last term
    wait_failed,  // the outcome is that of the wait's error
    of_command,   // the outcome is the command's
  };
  Kind kind = Kind::plain;
  Outcome outcome{};
};

CandidacyEnd end_of(const CandidacyEnding& ending);

// "the check fails"
const char* stop_reason_text(election::StopReason reason);

}  // namespace conclave::runner
