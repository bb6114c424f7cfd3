#pragma once

#include <atomic>
#include <string>
#include <thread>

#include "conclave/client/client.h"
#include "conclave/tls/files.h"

namespace conclave::setup {

// Starts a thread that keeps `files.revocations` up to date from the cluster, and from the file
// `revocations` beside the trusted CA's file. The list is saved beside `copy` for the next start.
// Sets `is_known` once the cluster has responded, or if a local file can stand in for it. Until
// then, revoked certificates are accepted. Blocks for the first attempt. See tls/REVOCATION.md.
std::jthread follow_revocations(Client& client, const tls::Files& files, const std::string& copy,
                                std::atomic<bool>& is_known, const std::stop_token& stop);
void await_revocations(const std::atomic<bool>& is_known, const std::stop_token& stop);

}  // namespace conclave::setup
