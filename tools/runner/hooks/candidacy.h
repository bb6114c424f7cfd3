#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "conclave/failover/candidate/role.h"
#include "conclave/runner/hooks/service_health.h"
#include "conclave/runner/run_end.h"

namespace conclave::runner {

// What determines how the process of a candidate ends.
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

// What a Candidacy acts on. No call may call back.
class CandidacyPort {
 public:
  // To the hook guardian. order_hooks() returns false if the guardian cannot be told.
  virtual bool order_hooks(election::Order order) = 0;
  virtual void pass_signal(int signal) = 0;
  // Puts the spare guardian in the place of one that was killed. False: there is no spare.
  virtual bool replace_guardian() = 0;
  // To the candidate's machine.
  virtual void report(election::Report report) = 0;
  virtual void quit() = 0;
  // To the operator. A warning is printed even with --quiet.
  virtual void tell(const std::string& text) = 0;
  virtual void warn(const std::string& text) = 0;

 protected:
  ~CandidacyPort() = default;
};

// Decides what the process of `conclave elect` does between the candidate's machine, the hook
// guardian, the check and the signals, and how the process ends. Pure.
class Candidacy {
 public:
  struct Config {
    std::string what{};  // "the leadership db", for messages
    bool stays = false;
    bool has_command = false;
    bool has_demote_hook = false;
    int rise = 1;  // of the check
    int fall = 1;
  };
  Candidacy(CandidacyPort& port, Config config)
      : port_(port), config_(std::move(config)), health_(config_.rise, config_.fall) {}

  // An earlier process has left a demotion undone.
  void inherit_demotion();
  void on_order(const election::Order& order);
  // `command`: how COMMAND has ended in this term, if it has.
  void on_report(election::Report report, const CommandEnd& command);
  // Returns false if nobody is left to demote the service. The process must then end as in a crash,
  // so that its lease keeps the other candidates back until its next process has demoted.
  [[nodiscard]] bool on_guardian_killed();
  void on_signal(int signal);
  // The candidate has left the queue for good. `last_term`: nullopt if it has never led.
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
  std::optional<election::Report> follow_report_;  // the latest since the hooks' last order
  CommandEnd command_end_;
  bool told_stop_ = false;
  bool is_unguarded_ = false;  // the last hook guardian was killed
};

}  // namespace conclave::runner
