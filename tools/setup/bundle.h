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
#include "conclave/setup/rights.h"
#include "conclave/tls/revocation.h"

// The files that `conclave setup` passes from machine to machine. Pure. All errors are
// invalid_argument.
namespace conclave::setup {

inline Error invalid(std::string why) {
  return {Errc::invalid_argument, std::move(why)};
}

// Names become common names, users, files and settings, so they have only a host name's characters.
Result<void> check_name(const std::string& name);

struct Member {
  std::string name{};
  std::string host{};
  std::uint16_t port = 2379;  // for clients; the next two are for members and for metrics

  // NAME=HOST or NAME=HOST:PORT
  static Result<Member> parse(const std::string& text);
  std::string text() const { return name + "=" + client_url().address(); }
  Url client_url() const { return {"https", host, port}; }
  Url peer_url() const { return {"https", host, static_cast<std::uint16_t>(port + 1)}; }
  Url metrics_url() const { return {"http", host, static_cast<std::uint16_t>(port + 2)}; }

  friend bool operator==(const Member&, const Member&) = default;
};

// What the CA's directory remembers of its cluster.
struct Site {
  std::vector<Member> members{};   // by name
  bool has_own_authority = false;  // so nobody has used the cluster without authentication
  bool has_changed = false;  // a member was replaced, so one without data must join the others
  // The members that have left, whose keys may have to be revoked. A name may occur repeatedly.
  std::vector<Member> former_members{};
  std::set<std::string> replaced_names{};  // those for which a --replaces has been finished
  // From `setup cluster --for-restore` until the cluster has answered. Members without data must
  // not found an empty cluster meanwhile.
  bool awaits_restore = false;

  static Result<Site> of(const std::vector<std::string>& members);
  const Member* find(const std::string& name) const;  // null: none
  std::vector<std::string> endpoints() const;

  std::string encode() const;
  static Result<Site> decode(std::string_view text);
};

// All that one machine needs. It has values only, and can name neither a path nor a command.
struct Bundle {
  enum class Kind : std::uint8_t { member, client, administrator };
  Kind kind = Kind::client;
  std::string name{};
  Site site{};
  std::string authority{};
  KeyPair own{};
  std::vector<Right> rights{};  // that `install` tries
  // Release 0.5 copied the user's ca.pem into bundles, with any key in it. decode() keeps only the
  // certificates of that text, and sets this if it has dropped a private key.
  bool had_authority_key = false;
  tls::RevocationList revocations{};  // only for a member
  // Only for a client. The keys of `rights` have their full names. Without a value, the machine
  // keeps its namespace.
  std::optional<std::string> key_namespace{};
  bool learns_members = false;

  std::string common_name() const { return kind == Kind::member ? kMemberName : name; }
  std::string host() const { return kind == Kind::member ? site.find(name)->host : ""; }

  // A line with the format and a checksum, and then fields (session/fields.h).
  std::string encode() const;
  static Result<Bundle> decode(std::string_view bytes);
};

}  // namespace conclave::setup
