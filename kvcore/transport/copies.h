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
  std::uint64_t run = 0;  // a random id of the process; see Options::run
  std::string host{};
  std::optional<Lane> lane{};  // the lane whose packets may be sent on the link
  bool is_dialled = false;     // true if this member opened the link
};

// Distinguishes a peer from its copies, such as a cloned host with the same identity. The real
// peer is the process that answers at the address that this member dials. While nobody answers
// there, any caller is accepted, because the peer may have moved.
class Copies {
 public:
  enum class Verdict : std::uint8_t {
    member,
    // The caller is not the process that this member dialled. The peer may have restarted, so
    // request an echo to find out whether the dialled link is dead.
    other_process,
    // The same process seems to call from two hosts. Either it was cloned with its memory, or its
    // address has changed.
    other_host,
    copy,  // the caller has run at the same time as the real peer, so it is a copy
  };

  // Decides whether `caller` is the real peer. `open` lists all links with the peer. `now` must
  // come from the same clock as `asked_at` below.
  Verdict judge(const LinkEnd& caller, std::span<const LinkEnd> open, std::uint64_t now);
  // Call dialled() when a dialled link opens, and echoed() when that link echoes a timestamp.
  void dialled() { first_calls_.clear(); }
  void echoed(std::uint64_t asked_at);
  bool has_echoed(std::uint64_t asked_at) const { return alive_at_ >= asked_at; }

 private:
  std::map<std::uint64_t, std::uint64_t> first_calls_;  // when each refused process first called
  std::uint64_t alive_at_ = 0;                          // the real peer was alive after this time
};

}  // namespace conclave::transport
