#pragma once

#include <atomic>
#include <string>
#include <thread>

#include "conclave/client/client.h"
#include "conclave/tls/files.h"

namespace conclave::setup {

// Gives `files.revocations` the cluster's entries and those of the file beside the trusted CA's,
// until the thread is destroyed. They are saved beside the file `copy` for the next start.
// `is_known` becomes true once the cluster has answered, or if one of those files stands in for it.
// Until then a revoked certificate passes. Blocks for the first attempt. See tls/REVOCATION.md.
std::jthread follow_revocations(Client& client, const tls::Files& files, const std::string& copy,
                                std::atomic<bool>& is_known, const std::stop_token& stop);
// Blocks until `is_known` is true, or until `stop`.
void await_revocations(const std::atomic<bool>& is_known, const std::stop_token& stop);

}  // namespace conclave::setup
