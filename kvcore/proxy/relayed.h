#pragma once

#include <string>
#include <string_view>

#include "conclave/api/outcome.h"
#include "conclave/base/error.h"
#include "conclave/client/core/channel.h"

namespace conclave::proxy {

// Converts a failed upstream call to the outcome for the client. `error` is the client library's
// classification of the failure; `last` is the last status received, if any.
//
// The proxy forwards the store's refusals unchanged. For an unknown outcome it returns etcd's code
// and message, which clients do not retry (api/errors.cc). If the call certainly had no effect, it
// returns "no leader", so that the client may try another server.
api::Outcome relayed(const Error& error, const CallStatus& last);

// Looks up a refusal by its message, for errors that have lost their status code. An unrecognised
// message yields an unknown outcome.
api::Outcome refusal_with(std::string_view text);

// "rpc error: code = PermissionDenied desc = etcdserver: permission denied".
std::string status_text(const CallStatus& status);

}  // namespace conclave::proxy
