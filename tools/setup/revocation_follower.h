#pragma once

#include <string>
#include <thread>

#include "conclave/client/client.h"
#include "conclave/tls/files.h"

namespace conclave::setup {

// Gives `files.revocations` the cluster's entries and those of the file beside the trusted CA's,
// until the thread is destroyed. They are saved beside the file `copy` for the next start. Without
// either file, this blocks until the cluster has answered, or until `stop`. See tls/REVOCATION.md.
std::jthread follow_revocations(Client& client, const tls::Files& files, const std::string& copy,
                                const std::stop_token& stop);

}  // namespace conclave::setup
