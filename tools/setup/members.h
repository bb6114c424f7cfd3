#pragma once

#include <string>

#include "conclave/setup/issuing.h"

// These subcommands of `conclave setup` change the cluster's membership. Both are idempotent.
namespace conclave::setup {

// Adds `new_member` to the cluster, in place of the member `former_name` unless that name is empty.
Result<void> set_up_member(const IssuingOptions& options, const std::string& former_name,
                           const std::string& new_member);
Result<void> remove_member(const IssuingOptions& options, const std::string& name);

}  // namespace conclave::setup
