#pragma once

#include <cstdint>
#include <filesystem>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "conclave/setup/rights.h"

// The steps of `conclave setup` that run where the CA's key is. Each can be repeated.
namespace conclave::setup {

struct IssuingOptions {
  std::filesystem::path directory{};  // empty: ~/conclave-ca
  std::int64_t days = 0;
  bool is_dry_run = false;
  bool enables_authentication = false;  // also if the CA is the user's
  // Its endpoints and its login count only if the directory has no cluster of its own.
  ClientOptions connection{};
  // Keeps a certificate unless it is missing, wrong, revoked or near its end.
  bool is_only_if_needed = false;
  // The user says that members of etcd have loaded the directory's CRL.
  bool is_crl_installed = false;
  // For a new client. One that has a bundle keeps its namespace, unless `changes_namespace` is set.
  std::optional<std::string> key_namespace{};
  bool changes_namespace = false;
};

// `members` are NAME=ADDRESS. Without any, this renews the certificates. With `is_for_restore`,
// the named members take the place of the members of a cluster that is gone.
Result<void> set_up_cluster(const IssuingOptions& options, const std::vector<std::string>& members,
                            bool is_for_restore);
// For members that share their files: one certificate for all `hosts` and 127.0.0.1. A host may
// begin with "*.". The directory records no members, so the other steps need endpoints.
Result<void> set_up_certificate(const IssuingOptions& options,
                                const std::vector<std::string>& hosts);
using WantedRights = std::function<std::vector<Right>(const std::string& key_namespace)>;
// Without `wanted`, this renews the certificate of a client that exists.
Result<void> set_up_client(const IssuingOptions& options, const std::string& name,
                           const WantedRights& wanted);
Result<void> set_up_administrator(const IssuingOptions& options);

}  // namespace conclave::setup
