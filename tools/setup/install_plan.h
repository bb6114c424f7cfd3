#pragma once

#include <cstdint>
#include <ctime>
#include <filesystem>
#include <map>
#include <string>
#include <vector>

#include "conclave/setup/bundle.h"
#include "conclave/setup/changes.h"

namespace conclave::setup {

// The Unix group whose members may read a client's private key.
inline constexpr char kClientGroup[] = "conclave-clients";
inline constexpr char kServerUser[] = "conclave";

// The state of the host, as `setup install` found it. A missing file is an empty string here.
struct HostFacts {
  enum class Store : std::uint8_t {
    none,
    unused,   // no key was ever written, as in a server that the package has just started
    used,     // the store was written to, requires a login, or has other members
    unknown,  // the store has files, but its server does not respond
    stopped,  // the store has files, and systemd is neither running nor starting its server
  };

  // The directory that stands for the host's root. If it is not "/", `setup` only writes files.
  std::filesystem::path root = "/";
  std::time_t now = 0;
  std::string host_name{};
  bool has_member_address = false;  // true if the bundle's member address belongs to this host
  bool member_has_ipv6 = false;
  bool has_systemctl = false;
  bool has_server_user = false;
  bool has_client_group = false;
  bool is_server_enabled = false;
  bool is_server_running = false;  // true if the peer port in a member's bundle is open
  Store store = Store::none;
  std::string authority{};
  std::string client_certificate{};
  std::string client_settings{};
  std::string unit_settings{};
  std::string server_settings{};
  std::string revocations{};
  // The tarball's systemd units that are not installed yet. Maps each target path to its text.
  std::map<std::filesystem::path, std::string> missing_units{};

  std::filesystem::path directory() const { return root / "etc/conclave"; }
  std::filesystem::path client_settings_path() const {
    return root / std::filesystem::path(kClientSettingsPath).relative_path();
  }
  std::filesystem::path server_settings_path() const { return root / "etc/default/conclaved"; }
  std::filesystem::path revocations_path() const { return directory() / "revocations"; }
  // Returns the server's setting CONCLAVE_<name>, or ETCD_<name> if the former is not set.
  std::string server_setting(const std::string& name) const;
  std::filesystem::path data_directory() const;
  // Returns the path of a marker file that exists while an unused store is being moved aside.
  std::filesystem::path unused_mark() const { return data_directory() / "unused"; }
  bool is_live() const { return root == "/"; }
};

// Returns the changes that install `bundle`. It does no I/O. After an interruption, planning again
// returns the remaining changes. Fails with `refused` if the bundle is for another host or
// cluster, or would displace existing data.
Result<std::vector<Change>> plan_install(const Bundle& bundle, const HostFacts& host,
                                         bool is_forced);

// Plans the files and the Unix account for a member's bundle, but not the server's settings. It
// ignores the state of the store. Refuses a bundle that is for another host or cluster.
Result<std::vector<Change>> plan_member_files(const Bundle& bundle, const HostFacts& host,
                                              bool is_forced);
// Returns the server settings that a member's bundle changes.
Settings member_settings(const Bundle& bundle, const HostFacts& host);
// Adds a call of `systemctl` with `words`, unless the host has no systemd.
void add_systemctl(std::vector<Change>& changes, const HostFacts& host,
                   std::vector<std::string> words);
// Adds changes that enable and start the server, unless it is already enabled and running.
void add_server_start(std::vector<Change>& changes, const HostFacts& host, bool is_running);

}  // namespace conclave::setup
