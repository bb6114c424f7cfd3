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

// The CA's directory, for the time of one step. Other steps wait meanwhile. It has these files:
//
//   ca.pem, ca.key                  the CA
//   cluster                         the Site
//   root.pem, root.key, admin.env   the administrator's login
//   NAME.bundle                     each machine's latest bundle
//   issued/NAME.SERIAL.pem          every certificate, which is written here before anywhere else
//   revocations                     all revocations, written here before the cluster gets them
//
// Release 0.5 has not written the last two. Each function tells its changes, and makes none in a
// dry run.
class Issuer {
 public:
  static Result<Issuer> open(const IssuingOptions& options);

  // Prints a step that changes the cluster.
  void announce(const std::string& step);
  Result<void> write(const std::vector<Change>& changes);
  // Ends a step that has succeeded with `hint`, or says that it has found nothing to do.
  Result<void> finish(Result<void> done, const std::string& hint) const;

  // Makes a CA if the directory is new and has none, and checks that the CA can sign.
  Result<void> ensure_authority(bool is_new);
  // Does nothing in a directory without a cluster of its own.
  Result<void> write_site();
  Result<void> write_revocations();

  // These three renew the certificate, unless `is_only_if_needed` lets them keep it.
  // Writes STEM.key and STEM.pem.
  Result<void> write_key_pair(const std::string& stem, const std::string& name,
                              const std::vector<std::string>& hosts);
  Result<void> write_administrator(const Site& reached_at);
  Result<void> write_bundle(Bundle::Kind kind, const std::string& name,
                            std::vector<Right> rights = {}, bool needs_new_key = false,
                            const std::optional<std::string>& key_namespace = {});
  std::optional<Bundle> read_bundle(Bundle::Kind kind, const std::string& name) const;
  // Gives the members' bundles the present members and revocations, and keeps their keys.
  Result<void> update_member_bundles();

  // Connects as the administrator, whose certificate it first renews if that is unusable. Without a
  // cluster of the directory's own, the flags name the cluster and may name the login.
  Result<Client> connect();
  // The same, but it fails at once if no member's port is open.
  Result<Client> connect_if_running();
  Result<Client> connect_and_reconcile();
  // Takes the cluster's members, and calls share_revocations().
  Result<void> reconcile(Client& client);
  // Adds the cluster's revocations to the directory's. Returns those that the cluster lacks.
  Result<std::vector<std::string>> learn_revocations(Client& client);
  // Also gives the cluster those that it lacks, as after a restore or a wipe. An entry that would
  // cut off a running member, or that a member refuses, is withdrawn with a warning.
  Result<void> share_revocations(Client& client);
  // Takes entries that the cluster does not have out of the directory and the members' bundles.
  Result<void> withdraw_revocations(const std::vector<std::string>& entries);
  // Whether the flags name the cluster, because `setup cluster` has not made it.
  bool is_site_from_endpoints() const { return is_site_from_endpoints_; }

  std::filesystem::path directory{};
  KeyPair authority{};
  Site site{};  // without members if `setup` has made no cluster here, until connect() has run
  tls::RevocationList revocations{};
  std::size_t withdrawn_count = 0;  // of the entries that this step has withdrawn
  // Also has the certificates that are only in the files of release 0.5.
  std::vector<IssuedCertificate> record{};
  bool has_record_gaps = false;   // there are such certificates, so others may be unknown
  std::vector<Bundle> bundles{};  // as open() has found them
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
