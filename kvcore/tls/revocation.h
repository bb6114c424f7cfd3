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

// The format of the revocations that a cluster stores, and what each one covers. Pure.
// REVOCATION.md explains the design.
namespace conclave::tls {

// The parts of a certificate by which it can be revoked.
struct CertificateFacts {
  std::string serial{};              // hexadecimal, in lower case and without leading zeros
  std::string name{};                // the common name
  std::vector<std::string> hosts{};  // the alternative names, as normalized_host() spells them
  std::time_t not_before = 0;
};

CertificateFacts facts_of(const x509_st& certificate);
// The same for the first certificate in a text in PEM form; nothing if there is none.
std::optional<CertificateFacts> facts_in(const std::string& pem);

// An entry is one line of text, and also the name of the role by which a cluster stores it.

// "+revoked:serial/1f3a": the certificate with this hexadecimal serial number.
std::string revocation_of_serial(std::string_view serial);
// "+revoked:name/1767225600/app": the certificates with this common name whose notBefore is
// earlier than `before`, in seconds since 1970.
std::string revocation_of_name(std::string_view name, std::time_t before);
// "+revoked:host/1767225600/10.0.0.3": the same for the certificates that list this host as an
// alternative name. A wildcard is compared as text, and does not stand for other hosts.
std::string revocation_of_host(std::string_view host, std::time_t before);
// "+unrevoked:serial/1f3a": cancels the revocation "+revoked:serial/1f3a" for good.
std::string cancellation_of(std::string_view revocation);

// Whether the text is exactly what one of the four functions above returns.
bool is_revocation_entry(std::string_view text);
// The `before` of a revocation by name or by host; nothing for any other text.
std::optional<std::time_t> cutoff_of(std::string_view revocation);

// A set of entries. It only grows, so two lists can be merged in any order with the same result.
class RevocationList {
 public:
  using Entries = std::set<std::string, std::less<>>;

  RevocationList() = default;
  // Leaves out the texts that are not entries, such as the names of ordinary roles.
  explicit RevocationList(const std::vector<std::string>& texts);

  // A file has one entry on each line. Empty lines and those that begin with # are skipped.
  // Errors: invalid_argument, with the number of the first line that is no entry.
  static Result<RevocationList> decode(std::string_view text);
  std::string encode() const;

  // Both return whether the list has grown. add() ignores a text that is no entry.
  bool add(std::string_view entry);
  bool merge(const RevocationList& other);

  const Entries& entries() const { return entries_; }
  // The entries of this list that `other` does not have.
  std::vector<std::string> missing_from(const RevocationList& other) const;
  // A revocation that covers the certificate and is not cancelled; "" if there is none.
  std::string covering(const CertificateFacts& certificate) const;

 private:
  Entries entries_;
  // The cutoffs of the revocations by name and by host, under keys such as "name/app".
  std::multimap<std::string, std::time_t> cutoffs_;
};

}  // namespace conclave::tls
