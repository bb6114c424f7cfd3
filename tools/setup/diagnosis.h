#pragma once

#include <ctime>
#include <filesystem>
#include <optional>
#include <string>

#include "conclave/base/result.h"
#include "conclave/client/client.h"
#include "conclave/setup/bundle.h"

// These functions test connections and explain failures. They may block for several seconds.
namespace conclave::setup {

// Returns the options of a client whose files are `ca.pem`, STEM.pem and STEM.key in `directory`.
ClientOptions options_of(const Site& site, const std::filesystem::path& directory,
                         const std::string& stem);
bool is_open(const Url& url);
// Adds the likely cause to an error that says the cluster is unreachable, by probing the members.
Error with_cause(Error error, const Site& site);

// These two functions verify the result of `setup install`, and print what they find. They change
// nothing. try_member() succeeds even if other members have not been started yet. If the server has
// failed, try_member() prints the server's log since the time `began`.
Result<void> try_member(const Bundle& bundle, std::time_t began);
Result<void> try_client(const Bundle& bundle, const ClientOptions& options);
// Waits for a restored member to open `port`, which must not need a quorum, and fails if it stays
// closed. Returns true if /health at `metrics` passes, and false if not or without `metrics`.
Result<bool> try_restored_member(const Url& port, const std::optional<Url>& metrics,
                                 std::time_t began);

}  // namespace conclave::setup
