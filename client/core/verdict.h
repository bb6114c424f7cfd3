#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

#include "conclave/base/error.h"
#include "conclave/client/core/channel.h"

namespace conclave::client {

// The fate of a request, as far as its status proves it.
enum class Fate : std::uint8_t {
  succeeded,
  // It never left this process, or the server refused it before proposing it: it may be sent again.
  not_carried_out,
  // It may have been carried out: no answer came, or the server itself does not know.
  unknown,
  // The store has refused it, and every other endpoint would do the same.
  refused,
  // The server has rejected its token; it may be sent again with a new one.
  token_rejected,
};

struct Verdict {
  Fate fate = Fate::succeeded;
  // The error to return if the request is not retried. With Fate::unknown it applies only to reads;
  // a mutation fails with Errc::unknown_outcome.
  Errc code = Errc::unavailable;
  ErrorReason reason = ErrorReason::none;

  Error error(std::string message) const { return {code, std::move(message), reason}; }
};

// Classifies a status by its message first and its code second, because etcd sends its internal
// errors with varying codes.
Verdict judge(const CallStatus& status);

// Whether a member says that it cannot serve clients for now, although another member might.
bool is_member_unfit(const CallStatus& status);

// Whether the status proves that a server was reached.
bool is_answer(const CallStatus& status);

// For a refusal that has no code but only a text, like a watch's cancel_reason. The text may be
// wrapped as in "rpc error: code = PermissionDenied desc = etcdserver: permission denied".
Verdict judge_text(std::string_view text);

}  // namespace conclave::client
