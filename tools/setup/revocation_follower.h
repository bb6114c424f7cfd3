#pragma once

#include <atomic>
#include <string>
#include <thread>

#include "conclave/client/client.h"
#include "conclave/tls/files.h"

namespace conclave::setup {

// Starts a thread that keeps `files.revocations` up to date from the cluster, and from the file
// `revocations` beside the trusted CA's file. It saves the list in `copy`.revocations for the next
// start. It sets `is_known` once it has the list from the cluster or a local file; until then,
// revoked certificates are accepted. The call blocks for the first attempt. See tls/REVOCATION.md.
std::jthread follow_revocations(Client& client, const tls::Files& files, const std::string& copy,
                                std::atomic<bool>& is_known, const std::stop_token& stop);
void await_revocations(const std::atomic<bool>& is_known, const std::stop_token& stop);

}  // namespace conclave::setup
