#pragma once

#include <string>
#include <string_view>

#include "conclave/base/result.h"
#include "conclave/session/fence.h"

namespace conclave::locks {

// A token names one acquisition of a lock: "<fence>-<lease-hex>-<nonce-hex>", the last two as in
// its key (session/turn/turn_key.h). It needs no quotes in a shell, a URL or YAML.
std::string token_of(const Guard& held);

// The key and the fence that the token stands for under `name`. Errors: invalid_argument.
Result<Guard> guard_of_token(std::string_view name, std::string_view token);

}  // namespace conclave::locks
