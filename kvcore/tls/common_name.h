#pragma once

#include <string>

struct x509_st;

namespace conclave::tls {

// The common name in a certificate, by which etcd knows a user: the last one, if it has several;
// "" if it has none.
std::string common_name(const x509_st& certificate);
// The same for the first certificate in a text in PEM form; "" also if there is none.
std::string common_name(const std::string& pem);

// For messages: `a certificate for "bob"`. A stranger chooses the name, so it is shortened, and its
// control characters and quotes are replaced.
std::string describe_certificate(const x509_st& certificate);

}  // namespace conclave::tls
