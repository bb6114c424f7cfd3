#pragma once

#include <deque>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "conclave/api/outcome.h"
#include "conclave/base/result.h"
#include "conclave/client/core/channel.h"
#include "conclave/proxy/upstream.h"
#include "conclave/proxy/waiting_call.h"

namespace conclave::proxy {

// A snapshot that the store sends. The proxy reads it only as fast as the client does.
//
// Threads: the executor's tasks.
class SnapshotStream {
 public:
  using Piece = Result<std::optional<std::string>>;  // nothing: there are no more pieces

  // `begun` is called when the first piece has arrived, or the store has refused.
  SnapshotStream(const Upstream& upstream, const std::string& token,
                 std::function<void(api::Outcome)> begun);

  // Calls `done` with the next piece. One call at a time.
  void next(std::function<void(Piece)> done);

 private:
  void received(std::string_view bytes);
  void closed(const CallStatus& status);
  void begin(const api::Outcome& outcome);
  void give();

  const Upstream upstream_;
  std::function<void(api::Outcome)> begun_;  // null once it was called
  std::function<void(Piece)> waiting_;
  std::deque<std::string> pieces_;
  std::optional<Piece> last_;  // the end or the error, which follows pieces_
  WaitingCall call_;
};

}  // namespace conclave::proxy
