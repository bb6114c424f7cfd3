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
// Returns whether the port of `url` accepts a TCP connection.
bool is_open(const Url& url);
// If `error` means that the cluster did not respond, probes the members and adds the likely cause.
Error with_cause(Error error, const Site& site);

// These two functions verify the result of `setup install`, and print what they find. They change
// nothing. try_member() succeeds even if other members have not been started yet. If the server has
// failed, try_member() prints the server's log since the time `began`.
Result<void> try_member(const Bundle& bundle, std::time_t began);
Result<void> try_client(const Bundle& bundle, const ClientOptions& options);
// Like try_member(), for `setup restore`. `port` must be one that the server opens without a
// quorum. Returns whether the member is healthy. Without `metrics`, the result is always false.
Result<bool> try_restored_member(const Url& port, const std::optional<Url>& metrics,
                                 std::time_t began);

}  // namespace conclave::setup
