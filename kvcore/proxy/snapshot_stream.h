#pragma once

#include <cstddef>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "conclave/api/outcome.h"
#include "conclave/base/result.h"
#include "conclave/client/core/channel.h"
#include "conclave/proxy/upstream.h"
#include "conclave/proxy/waiting_call.h"
#include "conclave/store/timer.h"

namespace conclave::proxy {

// A snapshot that the store sends. The proxy reads it only as fast as the client does. If a member
// sends nothing, as when its disk hangs, the next one is asked too, and the first answer counts.
//
// Threads: the executor's tasks.
class SnapshotStream {
 public:
  using Piece = Result<std::optional<std::string>>;  // nothing: there are no more pieces

  // `begun` is called when the first piece has arrived, or the store has refused.
  SnapshotStream(const Upstream& upstream, std::string token,
                 std::function<void(api::Outcome)> begun);
  SnapshotStream(const SnapshotStream&) = delete;
  SnapshotStream& operator=(const SnapshotStream&) = delete;

  // Calls `done` with the next piece. One call at a time.
  void next(std::function<void(Piece)> done);

 private:
  void ask(std::size_t attempt);
  void received(std::size_t attempt, std::string_view bytes);
  void closed(std::size_t attempt, const CallStatus& status);
  void begin(const api::Outcome& outcome);
  void give();

  const Upstream upstream_;
  const std::string token_;
  std::function<void(api::Outcome)> begun_;  // null once it was called
  std::function<void(Piece)> waiting_;
  std::deque<std::string> pieces_;
  std::optional<Piece> last_;  // the end or the error, which follows pieces_
  Timer silence_timer_;
  std::map<std::size_t, WaitingCall> calls_;  // by attempt; only one once a piece has arrived
};

}  // namespace conclave::proxy
