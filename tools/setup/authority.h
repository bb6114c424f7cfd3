#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "conclave/base/result.h"

// Certificates and keys, as texts in PEM form.
namespace conclave::setup {

// The members' common name. Only this name is admitted on the peer port.
inline constexpr char kMemberName[] = "conclave-member";
inline constexpr char kAdministratorName[] = "root";

struct KeyPair {
  std::string certificate{};
  std::string key{};
};

// The certificates in a text, decoded and encoded again, and nothing else of that text. Whatever
// leaves the CA's directory or a bundle goes through this, because a PEM file may also hold a key.
std::string certificates_of(const std::string& text);
// Whether the text has a private key in PEM form, of any kind, encrypted or not.
bool holds_private_key(std::string_view text);

std::string new_key();
// The certificate of a new CA. Errors: invalid_argument: the key cannot be read.
Result<std::string> self_signed_authority(const std::string& key);
// A new key with a certificate, which ends with the CA's at the latest. With `hosts`, which are
// separated by commas, it is for a server too. Errors: invalid_argument: why the CA cannot sign.
Result<KeyPair> issue(const KeyPair& authority, const std::string& name, const std::string& hosts,
                      std::int64_t days);
// Whether the pair belongs together, is from this CA, and is for this name and host. The time does
// not count.
bool is_issued_by(const std::string& authority, const KeyPair& pair, const std::string& name,
                  const std::string& host);
// Whether two CA files have a certificate in common.
bool share_authority(const std::string& one, const std::string& other);

}  // namespace conclave::setup
