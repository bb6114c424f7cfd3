#pragma once

#include <ctime>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "conclave/base/result.h"

struct x509_st;

// Defines the format of the certificate revocations that a cluster stores, and which certificates
// each revocation covers. REVOCATION.md explains the design.
namespace conclave::tls {

// The parts of a certificate by which it can be revoked.
struct CertificateFacts {
  std::string serial{};              // hexadecimal, in lower case and without leading zeros
  std::string name{};                // the subject's common name
  std::vector<std::string> hosts{};  // the alternative names, as normalized_host() spells them
  std::time_t not_before = 0;
};

CertificateFacts facts_of(const x509_st& certificate);
// Like facts_of(), for the first certificate in a PEM text. Returns nullopt if there is none.
std::optional<CertificateFacts> facts_in(const std::string& pem);

// A revocation entry is one line of text. The cluster stores it as a role with that name.

// Returns an entry like "+revoked:serial/1f3a", which revokes the certificate with that serial.
std::string revocation_of_serial(std::string_view serial);
// Returns an entry like "+revoked:name/1767225600/app". It revokes the certificates with this
// common name whose notBefore is earlier than `before`, in seconds since 1970.
std::string revocation_of_name(std::string_view name, std::time_t before);
// Returns an entry like "+revoked:host/1767225600/10.0.0.3". It works like revocation_of_name(),
// but matches a subject alternative name. A wildcard is compared literally.
std::string revocation_of_host(std::string_view host, std::time_t before);
// Returns an entry like "+unrevoked:serial/1f3a", which cancels `revocation` permanently.
std::string cancellation_of(std::string_view revocation);

// Whether the text is exactly what one of the four functions above returns.
bool is_revocation_entry(std::string_view text);
// Returns the `before` time of a revocation by name or by host, or nullopt for any other text.
std::optional<std::time_t> cutoff_of(std::string_view revocation);

// A set of revocation entries. It only grows, so merging lists in any order gives the same result.
class RevocationList {
 public:
  using Entries = std::set<std::string, std::less<>>;

  RevocationList() = default;
  // Ignores texts that are not revocation entries, such as the names of ordinary roles.
  explicit RevocationList(const std::vector<std::string>& texts);

  // Parses a file with one entry on each line, and skips empty lines and lines that begin with #.
  // Fails with Errc::invalid_argument and the line number if another line is not an entry.
  static Result<RevocationList> decode(std::string_view text);
  std::string encode() const;

  // Both functions return true if the list has grown. add() ignores a text that is not an entry.
  bool add(std::string_view entry);
  bool merge(const RevocationList& other);

  const Entries& entries() const { return entries_; }
  // The entries of this list that `other` does not have.
  std::vector<std::string> missing_from(const RevocationList& other) const;
  // Returns a revocation that covers the certificate and is not cancelled, or "" if there is none.
  std::string covering(const CertificateFacts& certificate) const;

 private:
  Entries entries_;
  // The `before` times of the revocations by name and by host, under keys such as "name/app".
  std::multimap<std::string, std::time_t> cutoffs_;
};

}  // namespace conclave::tls
