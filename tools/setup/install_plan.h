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

// Its members may read a client's key.
inline constexpr char kClientGroup[] = "conclave-clients";
inline constexpr char kServerUser[] = "conclave";

// What `install` has found. The text of a file that does not exist is empty.
struct MachineFacts {
  enum class Store : std::uint8_t {
    none,
    unused,   // nothing was ever written to it, as to the one that the package starts
    used,     // also if it demands a login, or has other members
    unknown,  // it has files, and does not answer
    stopped,  // it has files, and systemd neither runs its server nor is about to
  };

  std::filesystem::path root = "/";  // with any other, only files are written
  std::time_t now = 0;
  std::string host_name{};
  bool has_member_address = false;  // that of a member's bundle
  bool member_has_ipv6 = false;
  bool has_systemctl = false;
  bool has_server_user = false;
  bool has_client_group = false;
  bool is_server_enabled = false;
  bool is_server_running = false;  // at the address of a member's bundle
  Store store = Store::none;       // the one on this machine
  std::string authority{};
  std::string client_certificate{};
  std::string client_settings{};
  std::string unit_settings{};
  std::string server_settings{};
  std::string revocations{};
  std::map<std::filesystem::path, std::string> missing_units{};  // from the tarball, by their place

  std::filesystem::path directory() const { return root / "etc/conclave"; }
  std::filesystem::path client_settings_path() const {
    return root / std::filesystem::path(kClientSettingsPath).relative_path();
  }
  std::filesystem::path server_settings_path() const { return root / "etc/default/conclaved"; }
  std::filesystem::path revocations_path() const { return directory() / "revocations"; }
  // The value of CONCLAVE_NAME, or else of ETCD_NAME, for the name "NAME".
  std::string server_setting(const std::string& name) const;
  std::filesystem::path data_directory() const;
  // Exists while a store that was found unused is being moved aside.
  std::filesystem::path unused_mark() const { return data_directory() / "unused"; }
  bool is_live() const { return root == "/"; }
};

// Pure. If the changes are interrupted, the facts afterwards give the rest of them.
// Errors: refused: the bundle is for another machine or cluster, or would displace data.
Result<std::vector<Change>> plan_install(const Bundle& bundle, const MachineFacts& machine,
                                         bool is_forced);

// The parts of plan_install() that a restore needs too. Pure.

// The files and the account for a member's bundle, except for the server's settings. This does not
// look at the store. Errors: as of plan_install().
Result<std::vector<Change>> plan_member_files(const Bundle& bundle, const MachineFacts& machine,
                                              bool is_forced);
// The settings that a member's bundle changes.
Settings member_settings(const Bundle& bundle, const MachineFacts& machine);
// Adds nothing on a machine without systemd.
void add_systemctl(std::vector<Change>& changes, const MachineFacts& machine,
                   std::vector<std::string> words);
// Enables and starts the server, as far as that is still to do.
void add_server_start(std::vector<Change>& changes, const MachineFacts& machine, bool is_running);

}  // namespace conclave::setup
