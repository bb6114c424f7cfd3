#pragma once

#include <string>

struct x509_st;

namespace conclave::tls {

// The common name in a certificate, by which etcd knows a user: the last one, if it has several;
// "" if it has none.
std::string common_name(const x509_st& certificate);
// The same for the first certificate in a text in PEM form; "" also if there is none.
std::string common_name(const std::string& pem);

}  // namespace conclave::tls
