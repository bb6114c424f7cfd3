#pragma once

#include <memory>
#include <string>

#include "conclave/semaphore/permit_terms.h"
#include "conclave/semaphore/semaphore.h"
#include "conclave/session/turn/claim.h"

namespace conclave::semaphore {

// Errors: invalid_argument, naming the option.
Result<PermitConfig> permit_config(const std::string& name, const SemaphoreOptions& semaphore,
                                   const PermitOptions& options);

std::unique_ptr<session::ClaimMachine> make_permit_machine(PermitConfig config);
// Returns a claim that runs that machine. The session fills in the config's lease, nonce and cache.
std::shared_ptr<session::Claim> make_permit(std::shared_ptr<session::SessionCore> session,
                                            PermitConfig config);

}  // namespace conclave::semaphore
