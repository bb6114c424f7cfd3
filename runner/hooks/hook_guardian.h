#pragma once

#include <cstdint>
#include <span>
#include <string>

#include "conclave/base/os/unique_fd.h"
#include "conclave/runner/hooks/guarded_hooks.h"

namespace conclave::runner {

// A packet to the hook guardian is a HookRequest, a StopReason, the serial of the latest order, and
// a ToGuardian, whose kind means nothing. A packet from it is an election::Report, the latest
// serial that it has read, and a CommandEnd. All but the last part of a packet are one byte each.
enum class HookRequest : std::uint8_t {
  lead,
  stop,
  follow,
  wait,
  extend,
  adopt,
  try_demotion,
  guard,
  let_go,
  signal
};

[[noreturn]] void run_hook_guardian(UniqueFd connection, const HookSetting& setting,
                                    std::span<char> command_line);

// The local socket at which a guardian without a candidate waits for the next one. Invalid if that
// cannot be made, or nobody of this user listens.
UniqueFd listen_for_next_process(const std::string& identity);
UniqueFd accept_next_process(const UniqueFd& listener);
UniqueFd connect_to_earlier_guardian(const std::string& identity);

// While it exists, it shows the other processes in this network namespace that a process of this
// candidate is running.
class RunningMark {
 public:
  RunningMark(const std::string& election, const std::string& value);

  // Whether no other process with this id has such a mark now. In doubt it returns false.
  bool is_absent(std::int64_t pid) const;

 private:
  std::string candidate_;
  int slot_ = 0;
  UniqueFd socket_;
};

}  // namespace conclave::runner
