#pragma once

#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "conclave/base/result.h"

namespace conclave::tls {

class Certificates;
class RevocationGate;

// The flags that a message names as the reason for refusing a certificate.
struct RuleFlags {
  const char* trusted_ca = "trusted-ca-file";
  const char* revoked = "client-crl-file";
  const char* allowed_names = "client-cert-allowed-cn";
  const char* allowed_hosts = "client-cert-allowed-hostname";
};

// Files in PEM form.
struct Files {
  std::string certificate{};  // with its chain
  std::string private_key{};
  std::string trusted_ca{};                 // the CA whose certificates are accepted; empty: the
                                            // system's CAs
  bool require_client_certificate = false;  // and refuse clients without one
  bool trusts_any =
      false;  // as a client: accept any certificate, so the server's identity is not proven
  // Extra rules for client certificates. If names are listed, the common name must be one of them.
  // If hosts are listed, the certificate must be valid for one of them.
  std::string revoked{};  // a list that the CA has made (CRL), in PEM or DER form
  std::vector<std::string> allowed_names{};
  std::vector<std::string> allowed_hosts{};
  // Presented on outgoing connections, for when `certificate` allows only server authentication.
  std::string client_certificate{};
  std::string client_private_key{};
  enum class Version { tls12, tls13 };
  Version version_min = Version::tls12;
  Version version_max = Version::tls13;
  std::string cipher_list{};  // of TLS 1.2, in OpenSSL's form; empty: all that are up to date
  // Gets a line for the log when files cannot be used or have a flaw, or a caller is refused.
  // Called on any thread; must not block.
  std::function<void(const std::string& why)> on_refused{};
  RuleFlags flags{};
  // If set, the files have been read already, and all ports use this object. So they all show the
  // same certificate, which its owner can watch. The second one is for `client_certificate`.
  std::shared_ptr<Certificates> shared{};
  std::shared_ptr<Certificates> shared_for_dialling{};
  // If set, the certificates that it lists are refused too, and their open connections are cut.
  std::shared_ptr<RevocationGate> revocations{};
  // The handshake applies the extra rules and `revocations` only to the certificates of CAs. The
  // server must then ask ClientRules::check() at each call, and can tell the caller more.
  bool refuses_in_calls = false;

  // The files for outgoing connections.
  Files for_dialling() const;
};

// The contents of these files.
struct Pem {
  std::string certificate{};
  std::string private_key{};
  std::string trusted_ca{};
  std::string revoked{};

  friend bool operator==(const Pem&, const Pem&) = default;
};

// Reads the files; a file without a name gives an empty text. Errors: Errc::io, naming the file, if
// it cannot be read, or if it holds no certificate, no key, or a key that does not belong to the
// certificate.
Result<Pem> read_pem(const Files& files);

// Whether a text in PEM form has a private key of any kind, with or without a password.
inline bool holds_private_key(std::string_view pem) {
  return pem.find("PRIVATE KEY-----") != std::string_view::npos;
}

}  // namespace conclave::tls
