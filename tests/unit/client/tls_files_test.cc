#include "conclave/client/grpc/tls_files.h"

#include <algorithm>
#include <fstream>
#include <string>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "conclave/client/client.h"

#include "tests/support/certificate.h"
#include "tests/support/fresh_directory.h"
#include "tests/support/issued_certificate.h"

namespace conclave::client {
namespace {

class TlsFilesTest : public testing::Test {
 protected:
  TlsOptions save(const std::string& authorities, const std::string& certificate,
                  const std::string& key) const {
    const TlsOptions files{.ca_file = directory_.path() + "/ca",
                           .cert_file = directory_.path() + "/cert",
                           .key_file = directory_.path() + "/key"};
    std::ofstream(files.ca_file) << authorities;
    std::ofstream(files.cert_file) << certificate;
    std::ofstream(files.key_file) << key;
    return files;
  }
  static std::string refusal(const TlsOptions& files, const char* endpoint = "127.0.0.1:1") {
    const auto client = Client::connect({.endpoints = {endpoint}, .tls = files});
    return client ? "none" : client.error().message;
  }

  test::FreshDirectory directory_;
};

TEST_F(TlsFilesTest, AnUnusableFileIsNamed) {
  using testing::HasSubstr;
  const std::string good = test::kCertificate;
  const std::string key = test::kPrivateKey;
  const std::string locked =
      "-----BEGIN ENCRYPTED PRIVATE KEY-----\nAAAA\n-----END ENCRYPTED PRIVATE KEY-----\n";
  EXPECT_THAT(refusal(save("\x30\x82\x01", good, key)), HasSubstr("/ca is not in PEM form"));
  EXPECT_THAT(refusal(save(good.substr(0, 200), good, key)), HasSubstr("/ca has a damaged"));
  EXPECT_THAT(refusal(save(good, key, good)), HasSubstr("/cert has no certificate"));
  EXPECT_THAT(refusal(save(good, good, good)), HasSubstr("/key has no private key"));
  EXPECT_THAT(refusal(save(good, good, locked)), HasSubstr("/key is encrypted"));
  EXPECT_THAT(refusal(save(good, good, test::kRenewedPrivateKey)),
              HasSubstr("/key is not the key"));
  EXPECT_THAT(refusal(save(good, "", key)), HasSubstr("/cert: cannot be read, or is empty"));
  EXPECT_EQ(refusal(save("x", "x", "x"), "http://127.0.0.1:1"), "none") << "they are not used";
  std::string with_cr = good;
  std::ranges::replace(with_cr, '\n', '\r');
  EXPECT_EQ(refusal(save("\uFEFF" + with_cr, key + good, good + key)), "none");
}

TEST_F(TlsFilesTest, ACertificateThatIsOnlyForServersIsSuspected) {
  const auto suspicion = [this](const test::ToIssue& wanted) {
    const test::Issued made = test::issue(wanted);
    return TlsFiles::read(save(made.pem(), made.pem(), made.key_pem())).value().suspicion("");
  };
  EXPECT_THAT(suspicion({.extensions = {{"extendedKeyUsage", "serverAuth"}}}),
              testing::HasSubstr("/cert is not for clients"));
  EXPECT_EQ(suspicion({.extensions = {{"extendedKeyUsage", "serverAuth,clientAuth"}}}), "");
  EXPECT_EQ(suspicion({}), "");
}

TEST_F(TlsFilesTest, AConnectionThatIsClosedAtOnceSuggestsTheClientsCertificate) {
  const test::Issued made = test::issue({});
  const TlsFiles with = TlsFiles::read(save(made.pem(), made.pem(), made.key_pem())).value();
  const TlsFiles without = TlsFiles::read({}).value();
  for (const char* failure : {"x: Endpoint read failed", "x: Connection reset by peer",
                              "x: Unwrap failed (TSI_DATA_CORRUPTED)"}) {
    EXPECT_EQ(without.suspicion(failure), "the server may want a client certificate");
    EXPECT_THAT(with.suspicion(failure), testing::ContainsRegex("refused the certificate .*/cert"));
  }
  EXPECT_EQ(without.suspicion("x: Connection refused"), "");
  EXPECT_EQ(with.suspicion("x: Connection refused"), "");
}

TEST_F(TlsFilesTest, ARefusedHandshakeSuggestsTheVersionOfTls) {
  const TlsFiles files = TlsFiles::read({}).value();
  EXPECT_THAT(files.suspicion("sslv3 alert handshake failure"), testing::HasSubstr("TLS 1.2"));
}

TEST_F(TlsFilesTest, ACertificateOutsideItsValidityReplacesNoValidOne) {
  const auto save_one = [this](const test::ToIssue& wanted) {
    const test::Issued made = test::issue(wanted);
    return save(test::kCertificate, made.pem(), made.key_pem());
  };
  TlsFiles files = TlsFiles::read(save_one({})).value();
  save_one({.ends_in_s = -60});
  EXPECT_FALSE(files.refresh());
  EXPECT_THAT(files.suspicion(""), testing::HasSubstr("/cert has expired"));
  save_one({.begins_in_s = 600});
  EXPECT_FALSE(files.refresh());
  save_one({});
  EXPECT_TRUE(files.refresh());
}

TEST_F(TlsFilesTest, ARenewalCountsOnceItIsWhole) {
  const std::string old = test::kCertificate;
  TlsFiles files = TlsFiles::read(save(old, old, test::kPrivateKey)).value();
  EXPECT_FALSE(files.refresh());
  EXPECT_FALSE(files.problem());
  save(old, test::kRenewedCertificate, test::kPrivateKey);
  EXPECT_FALSE(files.refresh());
  EXPECT_EQ(files.texts().certificate, old);
  EXPECT_THAT(files.suspicion(""), testing::HasSubstr("/key is not the key"));
  save(old, test::kRenewedCertificate, test::kRenewedPrivateKey);
  EXPECT_TRUE(files.refresh());
  EXPECT_EQ(files.texts().certificate, test::kRenewedCertificate);
  EXPECT_FALSE(files.problem());
  EXPECT_THAT(files.suspicion("certificate verify failed"), testing::EndsWith("/ca"));
}

}  // namespace
}  // namespace conclave::client
