#include "conclave/tls/client_rules.h"

#include <filesystem>
#include <fstream>
#include <iterator>
#include <string>

#include <gtest/gtest.h>
#include <openssl/pem.h>
#include <openssl/x509.h>
#include <unistd.h>

#include "conclave/tls/self_signed.h"

#include "tests/support/certificate.h"

namespace conclave::tls {
namespace {

std::string content(const std::string& path) {
  std::ifstream file(path);
  return {std::istreambuf_iterator<char>(file), {}};
}

// A list of the certificate itself, signed by it.
std::string list_that_revokes(const std::string& certificate, const std::string& key) {
  BIO* text = BIO_new_mem_buf(certificate.data(), -1);
  X509* revoked = PEM_read_bio_X509(text, nullptr, nullptr, nullptr);
  BIO_free(text);
  text = BIO_new_mem_buf(key.data(), -1);
  EVP_PKEY* signer = PEM_read_bio_PrivateKey(text, nullptr, nullptr, nullptr);
  BIO_free(text);
  X509_CRL* list = X509_CRL_new();
  X509_CRL_set_issuer_name(list, X509_get_issuer_name(revoked));
  ASN1_TIME* now = X509_gmtime_adj(nullptr, 0);
  X509_CRL_set1_lastUpdate(list, now);
  X509_REVOKED* entry = X509_REVOKED_new();
  X509_REVOKED_set_serialNumber(entry, X509_get_serialNumber(revoked));
  X509_REVOKED_set_revocationDate(entry, now);
  X509_CRL_add0_revoked(list, entry);
  X509_CRL_sign(list, signer, EVP_sha256());
  text = BIO_new(BIO_s_mem());
  PEM_write_bio_X509_CRL(text, list);
  char* bytes = nullptr;
  const long size = BIO_get_mem_data(text, &bytes);
  std::string pem(bytes, static_cast<std::size_t>(size));
  BIO_free(text);
  X509_CRL_free(list);
  ASN1_TIME_free(now);
  EVP_PKEY_free(signer);
  X509_free(revoked);
  return pem;
}

std::string fault(const Files& files, const Pem& pem = {}) {
  const Result<ClientRules> rules = ClientRules::make(files, pem);
  EXPECT_TRUE(rules);
  const Result<void> valid = rules->check(std::string(test::kCertificate));
  return valid ? "" : valid.error().message;
}

TEST(ClientRulesTest, NamesAndHostsHaveToFit) {
  const std::string subject = "a certificate for \"localhost\", which ";
  EXPECT_EQ(fault({}), "");
  EXPECT_EQ(fault({.allowed_names = {"other", "localhost"}}), "");
  EXPECT_EQ(fault({.allowed_names = {"other"}}),
            subject + "--client-cert-allowed-cn does not allow");
  EXPECT_EQ(fault({.allowed_hosts = {"localhost"}}), "");
  EXPECT_EQ(fault({.allowed_hosts = {"127.0.0.1"}}), "");
  EXPECT_EQ(fault({.allowed_hosts = {"elsewhere", "10.0.0.1"}}),
            subject + "--client-cert-allowed-hostname does not allow");
}

TEST(ClientRulesTest, ARevokedCertificateIsRefused) {
  EXPECT_EQ(fault({}, {.revoked = list_that_revokes(test::kCertificate, test::kPrivateKey)}),
            "a certificate for \"localhost\", which --client-crl-file lists as revoked");
  EXPECT_EQ(fault({}, {.revoked =
                           list_that_revokes(test::kRenewedCertificate, test::kRenewedPrivateKey)}),
            "");
  const auto rules = ClientRules::make({.revoked = "list.pem"}, {.revoked = "nonsense"});
  ASSERT_FALSE(rules);
  EXPECT_EQ(rules.error().message, "TLS file list.pem holds no list of revoked certificates");
}

TEST(SelfSignedTest, ACertificateIsMadeOnceAndFitsItsHosts) {
  const std::string directory =
      ::testing::TempDir() + "/conclave_self_signed_" + std::to_string(::getpid()) + "/below";
  const auto made =
      self_signed_in(directory, {"store.example", "10.1.2.3"}, std::chrono::hours(99));
  ASSERT_TRUE(made) << made.error().message;
  const std::string certificate = content(made->certificate);
  ASSERT_TRUE(read_pem({.certificate = made->certificate, .private_key = made->private_key}));
  for (const char* host : {"store.example", "10.1.2.3", "localhost", "::1"}) {
    EXPECT_TRUE(ClientRules::make({.allowed_hosts = {host}}, {})->check(certificate)) << host;
  }
  ASSERT_TRUE(self_signed_in(directory, {}, std::chrono::hours(99)));
  EXPECT_EQ(content(made->certificate), certificate);
  std::filesystem::remove(made->certificate);
  ASSERT_TRUE(self_signed_in(directory, {}, std::chrono::hours(2)));
  const std::string brief = content(made->certificate);
  ASSERT_TRUE(self_signed_in(directory, {}, std::chrono::hours(99)));
  EXPECT_NE(content(made->certificate), brief) << "one that soon expires is replaced";
  std::filesystem::remove_all(std::filesystem::path(directory).parent_path());
}

}  // namespace
}  // namespace conclave::tls
