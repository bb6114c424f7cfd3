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

// A message to a guardian from its keeper, the process that holds the lock. It is one packet.
struct ToGuardian {
  enum class Kind : std::uint8_t {
    start = 1,      // run the command: `ttl`, `valid_until`, `environment`
    extend = 2,     // `valid_until`
    signal = 3,     // pass `signal` on to the command
    end = 4,        // the lock is lost: end the command at once
    heard = 5,      // the keeper has received `signal`; this alone does not forward it
    terminate = 6,  // the command is no longer wanted: SIGTERM, and later SIGKILL
    orphan = 7,     // the process that held the lock is gone: like `terminate`, within 2 s
  };
  Kind kind = Kind::extend;
  Instant valid_until{};
  Duration ttl{};
  int signal = 0;
  std::vector<std::pair<std::string, std::string>> environment{};
};

// The guardian's report of how the command ended. It is sent once, when the command has no process
// left that the guardian may signal.
struct CommandEnd {
  bool started = false;
  int error_number = 0;  // if not started: errno
  int wait_status = 0;   // as from waitpid
  EndCause cause = EndCause::none;
  // Some of the command's processes keep running as another user, and may not be signalled.
  bool out_of_reach = false;
  int signal = 0;  // the last termination signal that was forwarded to the command, or 0
  // The command had exited well before `signal` came, which only ended the wait for leftovers.
  bool exited_before_signal = false;
  // The command is a job, and the processes that it left behind could not finish their work.
  bool is_unfinished = false;
  // The signal of the keypress that ended the command, if the keeper's group got it too; else 0.
  int shared_key = 0;
  // The names of the leftover processes that were terminated, as a null-terminated text.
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
