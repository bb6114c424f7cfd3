#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "conclave/failover/candidate/role.h"
#include "conclave/runner/hooks/service_health.h"
#include "conclave/runner/run_end.h"

namespace conclave::runner {

// The facts that determine how a candidate's process exits.
struct CandidacyEnding {
  std::optional<election::StopReason> last_term{};  // why the last term ended, if one began
  bool owes_demotion = false;                       // true if --on-demote still has to succeed
  bool guardian_failed = false;
  bool stays = false;
  bool has_command = false;
  bool command_started = false;  // true if COMMAND started in the last term
  bool command_ended_itself = false;
  int signal = 0;  // the termination signal that was received, or 0
};

struct CandidacyEnd {
  enum class Kind : std::uint8_t {
    plain,        // the process exits without a further message
    undemoted,    // no demotion has succeeded, so the service may still act as the leader
    gave_up,      // the candidate gave up; its last term's StopReason says why
    wait_failed,  // the error of the failed wait determines the outcome
    of_command,   // COMMAND's exit determines the outcome
  };
  Kind kind = Kind::plain;
  Outcome outcome{};
};

CandidacyEnd end_of(const CandidacyEnding& ending);

// Returns a text for messages, such as "the check fails".
const char* stop_reason_text(election::StopReason reason);

// The interface through which a Candidacy acts. Its methods must not call back into the Candidacy.
class CandidacyPort {
 public:
  // These methods send a message to the hook guardian. order_hooks() returns false if that fails.
  virtual bool order_hooks(election::Order order) = 0;
  virtual void pass_signal(int signal) = 0;
  // Replaces a killed hook guardian with the spare guardian. Returns false if there is no spare.
  virtual bool replace_guardian() = 0;
  // These methods pass a hook's result, or a request to quit, to the candidate's state machine.
  virtual void report(election::Report report) = 0;
  virtual void quit() = 0;
  // These methods print a message for the operator. --quiet silences tell(), but not warn().
  virtual void tell(const std::string& text) = 0;
  virtual void warn(const std::string& text) = 0;

 protected:
  ~CandidacyPort() = default;
};

// Coordinates the candidate's state machine, the hook guardian, the health check and the signals
// within `conclave elect`, and decides how the process exits. It does no I/O.
class Candidacy {
 public:
  struct Config {
    std::string what{};  // a name for messages, such as "the leadership db"
    bool stays = false;
    bool has_command = false;
    bool has_demote_hook = false;
    int rise = 1;  // how many checks in a row must pass before the service is healthy
    int fall = 1;
  };
  Candidacy(CandidacyPort& port, Config config)
      : port_(port), config_(std::move(config)), health_(config_.rise, config_.fall) {}

  // Call this if an earlier process has left a demotion unfinished.
  void inherit_demotion();
  void on_order(const election::Order& order);
  // Handles a hook guardian's report. `command` says how COMMAND ended in this term, if it did.
  void on_report(election::Report report, const CommandEnd& command);
  // Returns false if no guardian is left to demote the service. The process must then exit without
  // revoking its lease. The lease blocks other candidates while a restarted process demotes.
  [[nodiscard]] bool on_guardian_killed();
  void on_signal(int signal);
  // Call this once the candidate has left the queue for good. `last_term` is unset if it never led.
  CandidacyEnd finish(std::optional<election::StopReason> last_term);

  ServiceHealth& health() { return health_; }
  bool is_signalled() const { return ending_.signal != 0; }
  const CommandEnd& command_end() const { return command_end_; }

 private:
  CandidacyPort& port_;
  Config config_;
  ServiceHealth health_;
  CandidacyEnding ending_;
  // The order that demotes the service after the latest term.
  election::Order clean_up_{.kind = election::Order::Kind::clean_up};
  // The result that the follow hook has reported since the last order, if any.
  std::optional<election::Report> follow_report_;
  CommandEnd command_end_;
  bool told_stop_ = false;
  bool is_unguarded_ = false;  // true if the hook guardian was killed and no spare is left
};

}  // namespace conclave::runner
