#pragma once

#include <string>

#include "conclave/setup/issuing.h"

// The steps of `conclave setup` that change the cluster's members. Each can be repeated.
namespace conclave::setup {

// With an empty `former_name`, this adds a member.
Result<void> set_up_member(const IssuingOptions& options, const std::string& former_name,
                           const std::string& new_member);
Result<void> remove_member(const IssuingOptions& options, const std::string& name);

}  // namespace conclave::setup
