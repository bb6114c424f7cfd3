#pragma once

#include <filesystem>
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
// It is no error if a new cluster has no majority yet.
Result<void> try_member(const Bundle& bundle);
Result<void> try_client(const Bundle& bundle, const ClientOptions& options);

}  // namespace conclave::setup
