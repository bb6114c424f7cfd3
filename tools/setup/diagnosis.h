#pragma once

#include <ctime>
#include <filesystem>
#include <optional>
#include <string>

#include "conclave/base/result.h"
#include "conclave/client/client.h"
#include "conclave/setup/bundle.h"

// Tries a connection, and names the cause of a failure. All of these block for some seconds.
namespace conclave::setup {

// For a client whose files are `ca.pem`, STEM.pem and STEM.key in `directory`.
ClientOptions options_of(const Site& site, const std::filesystem::path& directory,
                         const std::string& stem);
// Whether the port takes a connection.
bool is_open(const Url& url);
// Adds why a request to the cluster may have failed.
Error with_cause(Error error, const Site& site);

// These end `setup install`. They change nothing, and print what they find.
// It is no error if other members have not been started yet. If the server fails, they print what
// it has logged since the time `began`.
Result<void> try_member(const Bundle& bundle, std::time_t began);
Result<void> try_client(const Bundle& bundle, const ClientOptions& options);
// Ends `setup restore` in the same way. `port` is one that the server opens without a majority.
// Returns whether the member is healthy, which it cannot tell without `metrics`.
Result<bool> try_restored_member(const Url& port, const std::optional<Url>& metrics,
                                 std::time_t began);

}  // namespace conclave::setup
