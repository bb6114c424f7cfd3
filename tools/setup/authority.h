#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "conclave/base/result.h"
#include "conclave/tls/files.h"
#include "conclave/tls/revocation.h"

// Certificates and keys, as texts in PEM form.
namespace conclave::setup {

// The members' common name. Only this name is admitted on the peer port.
inline constexpr char kMemberName[] = "conclave-member";
inline constexpr char kAdministratorName[] = "root";
// The common name of a CA that `setup` has made.
inline constexpr char kAuthorityName[] = "conclave-ca";

struct KeyPair {
  std::string certificate{};
  std::string key{};
};

// The certificates in a text, decoded and encoded again, and nothing else of that text. Whatever
// leaves the CA's directory or a bundle goes through this, because a PEM file may also hold a key.
std::string certificates_of(const std::string& text);
using tls::holds_private_key;

std::string new_key();
// The certificate of a new CA. Errors: invalid_argument: the key cannot be read.
Result<std::string> self_signed_authority(const std::string& key);
// The one certificate of the CA that belongs to its key.
// Errors, here and in the next two functions: invalid_argument: why the CA cannot sign.
Result<std::string> signing_certificate(const KeyPair& authority);
// A new key with a certificate, which ends with the CA's at the latest. With `hosts`, it is for a
// server too. It begins late enough that no revocation by name or by host covers it.
Result<KeyPair> issue(const KeyPair& authority, const std::string& name,
                      const std::vector<std::string>& hosts, std::int64_t days,
                      const tls::RevocationList& revocations);
// A certificate revocation list (CRL) with these certificates, in DER, which every etcd reads.
// Returns `former` if that is a CRL with the same certificates.
Result<std::string> crl_of(const KeyPair& authority, const std::vector<std::string>& certificates,
                           const std::string& former);
// Whether the pair belongs together, is from this CA, and is for this name and host. The time does
// not count.
bool is_issued_by(const std::string& authority, const KeyPair& pair, const std::string& name,
                  const std::string& host);
// Whether two CA files have a certificate in common.
bool share_authority(const std::string& one, const std::string& other);

}  // namespace conclave::setup
