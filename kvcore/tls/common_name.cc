#include "conclave/tls/common_name.h"

#include <algorithm>
#include <cstddef>

#include <openssl/pem.h>
#include <openssl/x509.h>

#include "conclave/base/text/pem.h"
#include "conclave/base/text/utf8.h"

namespace conclave::tls {

std::string common_name(const x509_st& certificate) {
  const X509_NAME* subject = X509_get_subject_name(&certificate);
  int last = -1;
  for (int next = 0; (next = X509_NAME_get_index_by_NID(subject, NID_commonName, last)) >= 0;) {
    last = next;
  }
  if (last < 0) return {};
  const ASN1_STRING* name = X509_NAME_ENTRY_get_data(X509_NAME_get_entry(subject, last));
  unsigned char* text = nullptr;
  const int size = ASN1_STRING_to_UTF8(&text, name);
  if (size < 0) return {};
  std::string result(reinterpret_cast<const char*>(text), static_cast<std::size_t>(size));
  OPENSSL_free(text);
  return is_utf8(result) ? result : "";  // the name goes into log entries
}

std::string common_name(const std::string& pem) {
  const auto certificate = first_in_pem(pem, PEM_read_bio_X509, X509_free);
  return certificate == nullptr ? std::string() : common_name(*certificate);
}

std::string describe_certificate(const x509_st& certificate) {
  constexpr std::size_t kNameBytesMax = 128;
  std::string name = as_utf8(common_name(certificate).substr(0, kNameBytesMax));
  if (name.empty()) return "a certificate without a common name";
  std::ranges::replace_if(
      name, [](char each) { return is_ascii_control(each) || each == '"'; }, '?');
  return "a certificate for \"" + name + "\"";
}

}  // namespace conclave::tls
