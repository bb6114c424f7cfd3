#include "conclave/proxy/relayed.h"

#include "conclave/base/text/utf8.h"
#include "conclave/client/core/refusals.h"
#include "conclave/client/core/verdict.h"

namespace conclave::proxy {
namespace {

using api::Outcome;
using api::Refusal;
using client::Fate;

constexpr std::string_view kUnknownOutcome =
    "etcdserver: request timed out, possibly due to connection lost";

// A server may send any number, but the codes are indexes of tables here.
api::StatusCode code_of(const CallStatus& status) {
  const bool is_known =
      status.code >= 0 && status.code <= static_cast<int>(api::StatusCode::unauthenticated);
  return is_known ? static_cast<api::StatusCode>(status.code) : api::StatusCode::unknown;
}

Outcome unknown_outcome(const std::string& text) {
  const bool is_stores = text.starts_with("etcdserver: ");
  return {api::StatusCode::unavailable, is_stores ? text : std::string(kUnknownOutcome)};
}

}  // namespace

Outcome relayed(const Error& error, const CallStatus& last) {
  const api::StatusCode code = code_of(last);
  std::optional<Refusal> refusal = client::refusal_with_text(last.message);
  if (refusal && api::text_of(*refusal).code != code) refusal.reset();
  // The lock and election services refuse with UNKNOWN. With any other text, this code does not
  // prove that nothing was done.
  if (refusal && code == api::StatusCode::unknown) return *refusal;
  // The client library takes this for an unknown outcome, but the text says that the call was
  // carried out.
  if (refusal == Refusal::done_but_response_too_large) return *refusal;
  if (error.code == Errc::unknown_outcome) return unknown_outcome(last.message);
  if (last.code == 0 || !last.sent) return Refusal::no_leader;
  const Fate fate = client::judge(last).fate;
  if (fate == Fate::unknown) return unknown_outcome(last.message);
  return refusal ? Outcome(*refusal) : Outcome(code, last.message);
}

Outcome refusal_with(std::string_view text) {
  const std::optional<Refusal> refusal = client::refusal_with_text(text);
  return refusal ? Outcome(*refusal) : unknown_outcome(std::string(text));
}

std::string status_text(const CallStatus& status) {
  return api::status_text(code_of(status), as_utf8(status.message));
}

}  // namespace conclave::proxy
