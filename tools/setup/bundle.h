#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "conclave/base/result.h"
#include "conclave/base/text/url.h"
#include "conclave/setup/authority.h"
#include "conclave/setup/permissions.h"
#include "conclave/tls/revocation.h"

// A bundle is a file that `conclave setup` passes from host to host. The functions here do no
// I/O, and all their errors are invalid_argument.
namespace conclave::setup {

inline Error invalid(std::string why) {
  return {Errc::invalid_argument, std::move(why)};
}

// Accepts only names like host names, because a name is used in certificates, paths and settings.
Result<void> check_name(const std::string& name);

struct Member {
  std::string name{};
  std::string host{};
  std::uint16_t port = 2379;  // the client port; peers use port + 1, and metrics use port + 2

  // Parses "NAME=HOST" or "NAME=HOST:PORT".
  static Result<Member> parse(const std::string& text);
  std::string text() const { return name + "=" + client_url().address(); }
  Url client_url() const { return {"https", host, port}; }
  Url peer_url() const { return {"https", host, static_cast<std::uint16_t>(port + 1)}; }
  Url metrics_url() const { return {"http", host, static_cast<std::uint16_t>(port + 2)}; }

  friend bool operator==(const Member&, const Member&) = default;
};

// The description of a cluster that is stored in the CA's directory.
struct Site {
  std::vector<Member> members{};  // the current members, sorted by name
  // True if `setup` created the CA. No earlier client can then depend on authentication being off,
  // so `setup` may turn it on without --enable-auth.
  bool has_own_authority = false;
  // True once the membership has changed. A member without data must then join the cluster.
  bool has_changed = false;
  // Members that have left, kept so that their certificates can be revoked. Names may repeat.
  std::vector<Member> former_members{};
  std::set<std::string> replaced_names{};  // the members whose replacement (--replaces) is complete
  // True from `setup cluster --for-restore` until the cluster has responded. Members without data
  // must not found an empty cluster during that time.
  bool awaits_restore = false;

  static Result<Site> of(const std::vector<std::string>& members);
  const Member* find(const std::string& name) const;
  std::vector<std::string> endpoints() const;

  std::string encode() const;
  static Result<Site> decode(std::string_view text);
};

// Everything that one host needs. It holds only values, and cannot name a path or a command.
struct Bundle {
  enum class Kind : std::uint8_t { member, client, administrator };  // bundles store these names
  Kind kind = Kind::client;
  std::string name{};
  Site site{};
  std::string authority{};
  KeyPair own{};
  std::vector<Permission> permissions{};  // a client's, which `setup install` verifies
  // True if decode() found a private key among the CA's certificates, and dropped it. Release 0.5
  // copied the user's ca.pem into bundles unfiltered, so its bundles may contain the CA's key.
  bool had_authority_key = false;
  tls::RevocationList revocations{};  // the revoked certificates; only a member's bundle has them
  // The namespace of a client. If it is nullopt, the host keeps its current namespace. The keys
  // in `permissions` already include the namespace.
  std::optional<std::string> key_namespace{};
  bool learns_members = false;

  std::string common_name() const { return kind == Kind::member ? kMemberName : name; }
  std::string host() const { return kind == Kind::member ? site.find(name)->host : ""; }

  // The encoding is a line with the format and a checksum, followed by fields (session/fields.h).
  std::string encode() const;
  static Result<Bundle> decode(std::string_view bytes);
};

}  // namespace conclave::setup
