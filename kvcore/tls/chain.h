#pragma once

#include <ctime>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

struct x509_st;

namespace conclave::tls {

using Chain = std::vector<std::shared_ptr<x509_st>>;

// All certificates in a text in PEM form.
Chain certificates_in(const std::string& pem);

// The end of a connection at which a certificate is shown.
enum class Purpose { client, server };

struct ChainVerdict {
  int fault = 0;                // OpenSSL's reason (X509_V_ERR_…), or X509_V_OK
  std::time_t valid_until = 0;  // without a fault: when the first certificate of the path expires
};

// Decides, as etcd does, whether there is a valid path from the first of `shown`, through any of
// the others, to one of `trusted`. OpenSSL checks signatures and constraints, but its own search
// for the path decides otherwise than etcd: it wants a root at the end, gives up after the first
// path, and has further rules for key usages and key identifiers.
//
// Unlike etcd, it accepts sound algorithms that Go lacks and the flaws that flaw_of() names, and
// enforces constraints on subjects.
ChainVerdict verify_chain(const Chain& shown, const Chain& trusted, Purpose purpose,
                          std::time_t now);

// Describes the first certificate that is accepted here but refused by etcd 3.7, such as "a CA
// certificate without basic constraints". Returns "" if there is none.
std::string flaw_of(const Chain& certificates);

// Whether a name in a certificate fits a host's. A wildcard stands for the whole first label.
bool fits_dns_name(std::string_view pattern, std::string_view host);
// Whether one of the certificate's alternative names fits this DNS name or IP address.
bool is_for_host(const x509_st& certificate, const std::string& host);

}  // namespace conclave::tls
