#pragma once

#include <filesystem>
#include <vector>

#include "conclave/base/result.h"

#include "tests/support/linearizability/register_models.h"

namespace conclave::linearizability {

// Reads histories of other projects. Their times are line numbers.

// Reads lines `INFO jepsen.util - PROCESS :TYPE :F VALUE`. A compare-and-set that failed has found
// another value, and a read that failed did not happen. The outcome is unknown if an operation
// ended with :info or did not end.
Result<std::vector<test::Operation<test::RegisterModel>>> read_register_history(
    const std::filesystem::path& file);

// Reads lines `{:process N, :type :T, :f :F, :key "K", :value "V"}` with T invoke or ok.
Result<std::vector<test::Operation<test::TextModel>>> read_text_history(
    const std::filesystem::path& file);

}  // namespace conclave::linearizability
