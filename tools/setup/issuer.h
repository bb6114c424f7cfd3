#pragma once

#include <cstddef>
#include <cstdint>
#include <filesystem>
#include <optional>
#include <string>
#include <vector>

#include "conclave/base/os/unique_fd.h"
#include "conclave/setup/changes.h"
#include "conclave/setup/issuing.h"
#include "conclave/setup/membership_plan.h"
#include "conclave/setup/revocation_plan.h"

namespace conclave::setup {

inline constexpr char kInstallHint[] =
    "Copy each bundle to its machine, and run there: conclave setup install BUNDLE";

// Manages the CA's directory for one `setup` command, and locks it against other commands. The
// directory has these files:
//
//   ca.pem, ca.key                  the CA
//   cluster                         the Site
//   root.pem, root.key, admin.env   the administrator's login
//   NAME.bundle                     each machine's latest bundle
//   issued/NAME.SERIAL.pem          every certificate, which is written here before anywhere else
//   revocations                     all revocations, written here before the cluster gets them
//
// Release 0.5 did not write `issued/` and `revocations`. Each method prints its changes, and makes
// none in a dry run.
class Issuer {
 public:
  static Result<Issuer> open(const IssuingOptions& options);

  // Prints a step that changes the cluster.
  void announce(const std::string& step);
  Result<void> write(const std::vector<Change>& changes);
  // Returns `done`. On success, it prints `hint`, or says that there was nothing to do.
  Result<void> finish(Result<void> done, const std::string& hint) const;

  // Creates a missing CA if `is_new`, or after an interrupted run. Checks an existing CA's key.
  Result<void> ensure_authority(bool is_new);
  // Saves `site` in the file `cluster`, unless its members were taken from --endpoints.
  Result<void> write_site();
  Result<void> write_revocations();

  // The next three methods issue a new certificate, unless `is_only_if_needed` is set and the
  // existing certificate is still good. write_key_pair() writes STEM.key and STEM.pem.
  Result<void> write_key_pair(const std::string& stem, const std::string& name,
                              const std::vector<std::string>& hosts);
  Result<void> write_administrator(const Site& reached_at);
  Result<void> write_bundle(Bundle::Kind kind, const std::string& name,
                            std::vector<Permission> permissions = {}, bool needs_new_key = false,
                            const std::optional<std::string>& key_namespace = {});
  std::optional<Bundle> read_bundle(Bundle::Kind kind, const std::string& name) const;
  // Rewrites the members' bundles with the current members and revocations, but keeps their keys.
  Result<void> update_member_bundles();

  // Connects as the administrator, whose certificate is renewed first if it is unusable. If the
  // directory records no cluster, this uses --endpoints and any login from the flags.
  Result<Client> connect();
  Result<Client> connect_and_reconcile();
  // Updates `site` from the cluster's member list, and calls share_revocations().
  Result<void> reconcile(Client& client);
  // Copies the cluster's revocations into the directory. Returns the revocations the cluster lacks.
  Result<std::vector<std::string>> learn_revocations(Client& client);
  // Exchanges revocations with the cluster in both directions, since a restore or a wipe may have
  // lost some. If a revocation would lock out a running member, or if a member refuses it, the
  // revocation is removed from the directory with a warning.
  Result<void> share_revocations(Client& client);
  // Removes revocations that never reached the cluster from the directory and the members' bundles.
  Result<void> withdraw_revocations(const std::vector<std::string>& entries);
  bool is_site_from_endpoints() const { return is_site_from_endpoints_; }

  std::filesystem::path directory{};
  KeyPair authority{};
  // The cluster's description. If the directory records no cluster, connect() fills in the members.
  Site site{};
  tls::RevocationList revocations{};
  std::size_t withdrawn_count = 0;
  // All known certificates: those in `issued/`, and those that 0.5 left in bundles or root.pem.
  std::vector<IssuedCertificate> record{};
  // True if `issued/` lacks a certificate of a bundle. `record` may then lack other certificates.
  bool has_record_gaps = false;
  std::vector<Bundle> bundles{};  // the bundles that open() found in the directory
  bool is_dry_run = false;
  bool is_only_if_needed = false;

 private:
  Result<void> read_files();
  Result<void> read_record();
  void remember(const std::string& machine, const std::string& certificate);
  Result<KeyPair> read_key_pair(const std::string& stem) const;
  std::filesystem::path bundle_path(Bundle::Kind kind, const std::string& name) const;
  bool is_usable(const KeyPair& pair, const std::string& name,
                 const std::vector<std::string>& hosts) const;
  bool may_keep(const KeyPair& pair, const std::string& name,
                const std::vector<std::string>& hosts) const;
  Error unusable_authority(const Error& cause) const;
  Result<KeyPair> certify(const std::string& machine, const std::string& name,
                          const std::vector<std::string>& hosts);
  Result<void> take_site_from_endpoints();

  UniqueFd lock_;
  std::int64_t days_ = 0;
  ClientOptions given_{};
  bool is_site_from_endpoints_ = false;
  bool has_changed_anything_ = false;
};

}  // namespace conclave::setup
