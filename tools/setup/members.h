#pragma once

#include <string>

#include "conclave/setup/issuing.h"

// These subcommands of `conclave setup` change the cluster's membership. Both are idempotent.
namespace conclave::setup {

// Replaces the member `former_name` with `new_member`. If `former_name` is empty, it only adds.
Result<void> set_up_member(const IssuingOptions& options, const std::string& former_name,
                           const std::string& new_member);
Result<void> remove_member(const IssuingOptions& options, const std::string& name);

}  // namespace conclave::setup
