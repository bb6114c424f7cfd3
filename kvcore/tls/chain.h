#pragma once

#include <ctime>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

struct x509_st;

namespace conclave::tls {

using Chain = std::vector<std::shared_ptr<x509_st>>;

// Parses all certificates in a PEM text.
Chain certificates_in(const std::string& pem);

// Says which end of a connection presents the certificate.
enum class Purpose { client, server };

struct ChainVerdict {
  int fault = 0;                // OpenSSL's reason (X509_V_ERR_…), or X509_V_OK
  std::time_t valid_until = 0;  // if the chain is valid, the earliest expiry of its certificates
};

// Checks, as etcd does, that a valid path leads from the first certificate in `shown`, through any
// of the others, to a certificate in `trusted`. OpenSSL checks signatures and constraints, but its
// path search is not used. That search differs from etcd's: it requires a root CA, tries only one
// path, and has extra rules for key usages and key identifiers.
//
// Unlike etcd, this function accepts secure algorithms that Go lacks, accepts the flaws that
// flaw_of() reports, and enforces name constraints on subjects.
ChainVerdict verify_chain(const Chain& shown, const Chain& trusted, Purpose purpose,
                          std::time_t now);

// Describes the first certificate that is accepted here but refused by etcd 3.7, such as "a CA
// certificate without basic constraints". Returns "" if there is none.
std::string flaw_of(const Chain& certificates);

// Returns true if a certificate's name matches `host`. A wildcard matches the whole first label.
bool fits_dns_name(std::string_view pattern, std::string_view host);
// Returns true if a subject alternative name of the certificate matches this DNS name or IP.
bool is_for_host(const x509_st& certificate, const std::string& host);

}  // namespace conclave::tls
