#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "conclave/base/result.h"
#include "conclave/tls/files.h"
#include "conclave/tls/revocation.h"

// All certificates and keys in this file are strings in PEM format.
namespace conclave::setup {

// The common name in every member's certificate. The peer port admits only this name.
inline constexpr char kMemberName[] = "conclave-member";
inline constexpr char kAdministratorName[] = "root";
// The common name of a CA that `setup` has made.
inline constexpr char kAuthorityName[] = "conclave-ca";

struct KeyPair {
  std::string certificate{};
  std::string key{};
};

// Returns only the certificates in `text`, re-encoded. A PEM file may also hold a private key, so
// filter all text through this function before it leaves the CA's directory or a bundle.
std::string certificates_of(const std::string& text);
using tls::holds_private_key;

std::string new_key();
// Returns a self-signed CA certificate. Fails with invalid_argument if `key` cannot be parsed.
Result<std::string> self_signed_authority(const std::string& key);
// Returns the certificate in `authority` that matches the CA's key. If the CA cannot sign, this
// function, issue() and crl_of() fail with invalid_argument.
Result<std::string> signing_certificate(const KeyPair& authority);
// Issues a new key and a client certificate, which expires no later than the CA. With `hosts`, the
// certificate also serves a server. Its validity starts after any revocation of its name or hosts,
// so that those revocations do not apply to it.
Result<KeyPair> issue(const KeyPair& authority, const std::string& name,
                      const std::vector<std::string>& hosts, std::int64_t days,
                      const tls::RevocationList& revocations);
// Returns a certificate revocation list (CRL) of `certificates`, in DER, which every etcd can read.
// If `former` is a CRL of the same certificates, it is returned unchanged.
Result<std::string> crl_of(const KeyPair& authority, const std::vector<std::string>& certificates,
                           const std::string& former);
// Returns whether the certificate matches its key, was signed by `authority`, and is for `name` and
// `host`. The validity period is not checked.
bool is_issued_by(const std::string& authority, const KeyPair& pair, const std::string& name,
                  const std::string& host);
bool share_authority(const std::string& one, const std::string& other);
// Returns the name of the client if `setup install` has written the files at these paths, or "".
std::string installed_client(const std::string& ca_path, const std::string& certificate_path);

}  // namespace conclave::setup
