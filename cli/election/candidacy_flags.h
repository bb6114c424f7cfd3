#pragma once

#include "conclave/cli/verbs/context.h"
#include "conclave/election/standing/candidate_machine.h"
#include "conclave/runner/hooks/guarded_hooks.h"

namespace conclave::cli {

// What the flags of `elect NAME VALUE` ask for. Errors: invalid_argument, naming the flag.

// The first flag that only run_candidacy() can meet; null: there is none.
const char* candidacy_flag(const Arguments& arguments);
Result<runner::HookSetting> hook_setting_of(const Arguments& arguments);
Result<election::CandidateConfig> candidate_config_of(const Arguments& arguments, Duration ttl);

// Stands with hooks, checks or --stay until the candidacy is over. Returns the exit status.
int run_candidacy(const Invocation& invocation);

}  // namespace conclave::cli
