#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "conclave/base/clock.h"
#include "conclave/runner/guardian/deadline.h"

namespace conclave {

// A message from the keeper of the lock to its guardian: one packet of a SOCK_SEQPACKET pair.
struct ToGuardian {
  enum class Kind : std::uint8_t {
    start = 1,   // run the command: `ttl`, `valid_until`, `environment`
    extend = 2,  // `valid_until`
    signal = 3,  // pass `signal` on to the command
    end = 4,     // the lock is lost: end the command at once
    heard = 5,   // the keeper has got `signal`, which is not to be passed on for that reason alone
    terminate = 6,  // the command is no longer wanted: end it, with time to clean up
    orphan = 7,     // the process that held the lock is gone: the same, but within 2 s
  };
  Kind kind = Kind::extend;
  Instant valid_until{};
  Duration ttl{};
  int signal = 0;
  std::vector<std::pair<std::string, std::string>> environment{};
};

// The guardian's report of how the command ended. Sent once, when no process of it is left that the
// guardian may signal.
struct CommandEnd {
  bool started = false;
  int error_number = 0;  // if not started: errno
  int wait_status = 0;   // as from waitpid
  EndCause cause = EndCause::none;
  // Some of its processes run on as another user, and may not be signalled.
  bool out_of_reach = false;
  int signal = 0;  // the last one that asked for an end, and was passed on to it; 0: none
  // It had exited well before any signal came, so `signal` has only cut the wait for leftovers.
  bool exited_before_signal = false;
  // It is a job, and processes that it had left behind could not finish their work.
  bool is_unfinished = false;
  // The key that has ended it, if the keeper's process group has had that key too; otherwise 0.
  int shared_key = 0;
  // The processes that it had left behind, and that were ended: a text for people, ended by a zero.
  std::array<char, 128> leftovers{};
};

// SIGINT, SIGTERM, SIGHUP and SIGQUIT.
bool asks_for_end(int signal);
// SIGTSTP, SIGTTIN and SIGTTOU.
bool asks_for_stop(int signal);
// Whether this process ignores the signal, as it ignores SIGHUP under nohup.
bool is_ignored(int signal);

std::string encode(const ToGuardian& message);
std::string encode(const CommandEnd& end);
// nullopt if the bytes are not such a message.
std::optional<ToGuardian> decode_to_guardian(std::string_view bytes);
std::optional<CommandEnd> decode_command_end(std::string_view bytes);

}  // namespace conclave
