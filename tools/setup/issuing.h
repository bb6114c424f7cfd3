#pragma once

#include <cstdint>
#include <filesystem>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "conclave/setup/permissions.h"
#include "conclave/tls/validity.h"

// These subcommands of `conclave setup` run on the host with the CA's key. All are idempotent.
namespace conclave::setup {

struct IssuingOptions {
  std::filesystem::path directory{};  // the CA's directory; if empty, ~/conclave-ca is used
  std::int64_t days = 0;
  bool is_dry_run = false;
  bool enables_authentication = false;  // if true, turn authentication on even with the user's CA
  // The endpoints and the login in these options are used only if the directory records no cluster.
  ClientOptions connection{};
  // If true, a certificate is renewed only if it is missing, wrong, revoked or about to expire.
  bool is_only_if_needed = false;
  // True if the user confirms that the members which run etcd have loaded the directory's CRL.
  bool is_crl_installed = false;
  // The namespace of a new client. An existing client moves to it only with `changes_namespace`.
  std::optional<std::string> key_namespace{};
  bool changes_namespace = false;
};

// Writes the bundles for `members`, each given as NAME=ADDRESS. If `members` is empty, this renews
// the certificates. With `is_for_restore`, `members` replace the members of a lost cluster.
Result<void> set_up_cluster(const IssuingOptions& options, const std::vector<std::string>& members,
                            bool is_for_restore);
// Issues one certificate for all `hosts` and 127.0.0.1, for members that share their files. A host
// may begin with "*.". The directory then records no members, so later commands need --endpoints.
Result<void> set_up_certificate(const IssuingOptions& options,
                                const std::vector<std::string>& hosts);
using WantedPermissions = std::function<std::vector<Permission>(const std::string& key_namespace)>;
// Grants each client the permissions that `wanted` returns, and writes its bundle. If `wanted` is
// null, this only renews the certificates of existing clients.
Result<void> set_up_clients(const IssuingOptions& options, const std::vector<std::string>& names,
                            const WantedPermissions& wanted);
Result<void> set_up_administrator(const IssuingOptions& options);

struct ListedCertificate {
  std::string name{};  // a host, or a file in the directory
  std::string_view kind{};
  tls::Validity validity{};
  bool is_revoked = false;
};
// Returns the latest certificate of each owner. Only the directory is read.
Result<std::vector<ListedCertificate>> list_certificates(const std::filesystem::path& directory);
// Renews the certificates that are due and not revoked, and updates the members in all bundles. It
// needs no running cluster, because expired certificates may have stopped the cluster.
Result<void> renew_certificates(IssuingOptions options);

}  // namespace conclave::setup
