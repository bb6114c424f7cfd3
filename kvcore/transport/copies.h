#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <string>

#include "conclave/transport/events.h"

namespace conclave::transport {

// The process at the other end of a link.
struct LinkEnd {
  std::uint64_t run = 0;  // see Options::run
  std::string host{};
  std::optional<Lane> lane{};  // the lane whose packets may be sent on the link
  bool is_dialled = false;     // by this member
};

// Tells one peer from its copies, such as a cloned machine, which has the same identity. The peer
// is whoever answers where this member dials it. While nobody answers there, any caller passes,
// since members move. Pure.
class Copies {
 public:
  enum class Verdict : std::uint8_t {
    member,
    // The peer may have restarted, and the dialled link be dead. Ask for an echo on that link.
    other_process,
    // The same process seems to call from two hosts. Its memory was cloned too, or its
    // address has changed.
    other_host,
    copy,  // it has run at the same time as the peer
  };

  // `open`: all links with the peer. `now` and `asked_at` are on any one clock.
  Verdict judge(const LinkEnd& caller, std::span<const LinkEnd> open, std::uint64_t now);
  // A dialled link has opened, or has echoed a timestamp.
  void dialled() { first_calls_.clear(); }
  void echoed(std::uint64_t asked_at);
  bool has_echoed(std::uint64_t asked_at) const { return alive_at_ >= asked_at; }

 private:
  std::map<std::uint64_t, std::uint64_t> first_calls_;  // the time for each refused run
  std::uint64_t alive_at_ = 0;                          // the peer has run after this time
};

}  // namespace conclave::transport
