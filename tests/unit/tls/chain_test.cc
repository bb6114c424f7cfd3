// The expected decisions are those of etcd 3.7.
#include "conclave/tls/chain.h"

#include <ctime>
#include <fstream>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include <gtest/gtest.h>
#include <openssl/ssl.h>

#include "conclave/tls/client_rules.h"
#include "conclave/tls/common_name.h"
#include "conclave/tls/server_context.h"

#include "tests/support/issued_certificate.h"
#include "tests/support/process.h"

namespace conclave::tls {
namespace {

using test::issue;
using test::Issued;

class ChainTest : public ::testing::Test {
 protected:
  using Extensions = std::map<std::string, std::string>;

  static int fault(std::initializer_list<Issued> shown, std::initializer_list<Issued> trusted,
                   Purpose purpose = Purpose::client) {
    const auto chain = [](std::initializer_list<Issued> all) {
      std::string pem;
      for (const Issued& each : all) pem += each.pem();
      return certificates_in(pem);
    };
    return verify_chain(chain(shown), chain(trusted), purpose, std::time(nullptr)).fault;
  }
  int fault_with(const Extensions& of_ca, const Extensions& own, Purpose purpose = {}) const {
    const Issued ca = issue({{"ca"}, &root_, true, of_ca});
    return fault({issue({.by = &ca, .extensions = own}), ca}, {root_}, purpose);
  }

  const Issued root_ = issue({.common_names = {"root"}, .is_ca = true});
  const Issued middle_ = issue({{"middle"}, &root_, true});
  const Issued ann_ = issue({{"ann"}, &middle_});
};

TEST_F(ChainTest, AnyTrustedCertificateEndsAPath) {
  EXPECT_EQ(fault({ann_, middle_}, {root_}), X509_V_OK);
  EXPECT_EQ(fault({ann_}, {middle_}), X509_V_OK);
  EXPECT_EQ(fault({ann_, root_, middle_}, {middle_}), X509_V_OK);
  EXPECT_EQ(fault({ann_}, {ann_}), X509_V_OK);
  EXPECT_NE(fault({ann_}, {root_}), X509_V_OK);
  EXPECT_NE(fault({issue({{"bob"}, &root_}), root_}, {middle_}), X509_V_OK);
  EXPECT_NE(fault({ann_, middle_, root_}, {}), X509_V_OK);
  EXPECT_NE(fault({}, {root_}), X509_V_OK);
}

TEST_F(ChainTest, ANameAloneProvesNothing) {
  const Issued other = issue({.common_names = {"middle"}, .is_ca = true});
  EXPECT_EQ(fault({issue({.by = &other}), other}, {middle_}), X509_V_ERR_CERT_SIGNATURE_FAILURE);
  EXPECT_EQ(fault({ann_}, {other, middle_}), X509_V_OK);
  EXPECT_EQ(fault({issue({{"root"}, &root_})}, {root_}), X509_V_OK) << "named like its CA";
}

TEST_F(ChainTest, EveryCertificateOfOnePathIsInItsTime) {
  const Issued old = issue({.common_names = {"middle"},
                            .by = &root_,
                            .is_ca = true,
                            .ends_in_s = -5,
                            .with_key_of = &middle_});
  EXPECT_EQ(fault({ann_, old}, {root_}), X509_V_ERR_CERT_HAS_EXPIRED);
  EXPECT_EQ(fault({ann_}, {old}), X509_V_ERR_CERT_HAS_EXPIRED);
  EXPECT_EQ(fault({ann_, old, middle_}, {root_}), X509_V_OK);
  EXPECT_EQ(fault({ann_, middle_}, {old, root_}), X509_V_OK);
  EXPECT_EQ(fault({issue({.by = &root_, .begins_in_s = 900})}, {root_}),
            X509_V_ERR_CERT_NOT_YET_VALID);
}

TEST_F(ChainTest, OnlyACaSigns) {
  EXPECT_EQ(fault({issue({.by = &ann_}), ann_, middle_}, {root_}), X509_V_ERR_INVALID_CA);
  EXPECT_EQ(fault({issue({.by = &ann_})}, {ann_}), X509_V_ERR_INVALID_CA);
  EXPECT_EQ(fault_with({{"keyUsage", "digitalSignature"}}, {}), X509_V_ERR_KEYUSAGE_NO_CERTSIGN);
  const Issued last = issue({{"last"}, nullptr, true, {{"basicConstraints", "CA:TRUE,pathlen:0"}}});
  const Issued below = issue({{"below"}, &last, true});
  EXPECT_EQ(fault({issue({.by = &last})}, {last}), X509_V_OK);
  EXPECT_EQ(fault({issue({.by = &below}), below}, {last}), X509_V_ERR_PATH_LENGTH_EXCEEDED);
}

TEST_F(ChainTest, AListedRootNeedsNoBasicConstraintsIfItClaimsToSign) {
  const Issued old = issue({{"old"}, nullptr, false, {{"keyUsage", "keyCertSign"}}});
  EXPECT_EQ(fault({issue({.by = &old})}, {old}), X509_V_OK);
  EXPECT_EQ(flaw_of({root_.certificate, old.certificate}),
            "a CA certificate without basic constraints");
  EXPECT_EQ(flaw_of({root_.certificate, ann_.certificate}), "");

  const Issued unlisted = issue({{"unlisted"}, &root_, false, {{"keyUsage", "keyCertSign"}}});
  EXPECT_EQ(fault({issue({.by = &unlisted}), unlisted}, {root_}), X509_V_ERR_INVALID_CA);
  const Issued pinned = issue({{"pinned"}});
  EXPECT_EQ(fault({issue({.by = &pinned})}, {pinned}), X509_V_ERR_INVALID_CA);
  const Issued denied = issue({{"denied"},
                               nullptr,
                               false,
                               {{"keyUsage", "keyCertSign"}, {"basicConstraints", "CA:FALSE"}}});
  EXPECT_EQ(fault({issue({.by = &denied})}, {denied}), X509_V_ERR_INVALID_CA);
}

TEST_F(ChainTest, ANegativeSerialNumberIsOnlyAFlaw) {
  const Issued own = issue({.by = &root_});
  ASN1_INTEGER_set(X509_get_serialNumber(own.certificate.get()), -5);
  X509_sign(own.certificate.get(), root_.key.get(), EVP_sha256());
  EXPECT_EQ(fault({own}, {root_}), X509_V_OK);
  EXPECT_EQ(flaw_of({own.certificate}), "a certificate with a negative serial number");
}

TEST_F(ChainTest, AStrangersNameCannotForgeALineOfTheLog) {
  EXPECT_EQ(describe_certificate(*issue({{"a\"\nb"}}).certificate), R"(a certificate for "a??b")");
}

TEST_F(ChainTest, OnlyExtendedKeyUsagesCount) {
  const Extensions of_server{{"extendedKeyUsage", "serverAuth"}};
  EXPECT_EQ(fault_with({}, of_server), X509_V_ERR_INVALID_PURPOSE);
  EXPECT_EQ(fault_with(of_server, {}), X509_V_ERR_INVALID_PURPOSE);
  EXPECT_EQ(fault_with(of_server, of_server, Purpose::server), X509_V_OK);
  EXPECT_EQ(fault_with({}, {{"extendedKeyUsage", "anyExtendedKeyUsage"}}), X509_V_OK);
  EXPECT_EQ(fault_with({}, {{"keyUsage", "keyEncipherment"}, {"nsCertType", "server"}}), X509_V_OK);
}

TEST_F(ChainTest, ConstraintsAndWeakSignaturesRefuse) {
  const Extensions limited{{"nameConstraints", "critical,permitted;DNS:example.org"}};
  EXPECT_EQ(fault_with(limited, {{"subjectAltName", "DNS:a.example.org"}}), X509_V_OK);
  EXPECT_EQ(fault_with(limited, {{"subjectAltName", "DNS:example.com"}}),
            X509_V_ERR_PERMITTED_VIOLATION);
  // With anyPolicy, since OpenSSL 3.0 leaks the constraints of a certificate that has no policies.
  EXPECT_EQ(fault_with({{"policyConstraints", "requireExplicitPolicy:0"},
                        {"certificatePolicies", "DER:30:08:30:06:06:04:55:1D:20:00"}},
                       {}),
            X509_V_ERR_NO_EXPLICIT_POLICY);
  EXPECT_EQ(fault_with({}, {{"1.2.3.4", "critical,DER:05:00"}}),
            X509_V_ERR_UNHANDLED_CRITICAL_EXTENSION);
  EXPECT_EQ(fault({issue({.by = &root_, .digest = "SHA1"})}, {root_}), X509_V_ERR_CA_MD_TOO_WEAK);
}

// They can be ordered in 30! ways.
TEST_F(ChainTest, ManyCertificatesOfOneNameEndTheSearch) {
  Chain shown;
  for (int i = 0; i < 30; ++i) shown.push_back(issue({{"root"}, nullptr, true}).certificate);
  EXPECT_NE(verify_chain(shown, {root_.certificate}, Purpose::client, std::time(nullptr)).fault,
            X509_V_OK);
}

TEST_F(ChainTest, RulesTakeTheLastCommonNameAndEveryShownSerialNumber) {
  const auto fault_by = [this](const Files& files, const std::string& list, const Issued& own) {
    const auto rules = ClientRules::make(files, {.trusted_ca = root_.pem(), .revoked = list});
    return rules->judge({own.certificate, middle_.certificate}, Purpose::client, std::time(nullptr))
        .fault;
  };
  const Issued two = issue({{"root", "zo\xc3\xab"}, &middle_});
  EXPECT_EQ(common_name(two.pem()), "zo\xc3\xab");
  EXPECT_EQ(fault_by({.allowed_names = {"zo\xc3\xab"}}, "", two), X509_V_OK);
  EXPECT_NE(fault_by({.allowed_names = {"root"}}, "", two), X509_V_OK);
  EXPECT_EQ(fault_by({}, root_.list_that_revokes(middle_), ann_), X509_V_ERR_CERT_REVOKED);
  const std::string lists = middle_.list_that_revokes(two);
  EXPECT_EQ(fault_by({}, lists, ann_), X509_V_OK);
  EXPECT_EQ(fault_by({}, lists + middle_.list_that_revokes(ann_), ann_), X509_V_ERR_CERT_REVOKED);
}

TEST_F(ChainTest, AWildcardIsOneWholeLabel) {
  const Issued hosts = issue(
      {.extensions = {{"subjectAltName", "DNS:*.local,DNS:a*.example.org,DNS:10.0.0.2,IP:::1"}}});
  for (const char* host : {"a.local", "A.Local.", "::1", "[::1]"}) {
    EXPECT_TRUE(is_for_host(*hosts.certificate, host)) << host;
  }
  for (const char* host :
       {"local", ".local", "a.b.local", "ab.example.org", "10.0.0.2", "somebody"}) {
    EXPECT_FALSE(is_for_host(*hosts.certificate, host)) << host;
  }
}

// A client that connects again and again, with the session of its last connection.
class ResumingClient {
 public:
  enum class Outcome { refused, full_handshake, resumed };

  ResumingClient(const Issued& own, const Issued& ca, int version) {
    SSL_CTX_set_max_proto_version(context_.get(), version);
    SSL_CTX_use_certificate(context_.get(), own.certificate.get());
    SSL_CTX_use_PrivateKey(context_.get(), own.key.get());
    SSL_CTX_add1_chain_cert(context_.get(), ca.certificate.get());
  }

  Outcome visit(ServerContext& server) {
    const Ssl client(SSL_new(context_.get()));
    const Ssl served = server.accept(-1);
    BIO* near = nullptr;
    BIO* far = nullptr;
    BIO_new_bio_pair(&near, 0, &far, 0);
    SSL_set_bio(client.get(), near, near);
    SSL_set_bio(served.get(), far, far);
    SSL_set_session(client.get(), session_.get());
    SSL_set_connect_state(client.get());
    for (int round = 0; round < 4; ++round) {
      char byte = 0;
      SSL_read(client.get(), &byte, 1);  // makes the handshake, and takes tickets
      SSL_do_handshake(served.get());
    }
    if (SSL_is_init_finished(served.get()) != 1) return Outcome::refused;
    session_.reset(SSL_get1_session(client.get()), &SSL_SESSION_free);
    SSL_shutdown(client.get());
    SSL_shutdown(served.get());
    return SSL_session_reused(served.get()) == 1 ? Outcome::resumed : Outcome::full_handshake;
  }

 private:
  std::shared_ptr<SSL_CTX> context_{SSL_CTX_new(TLS_client_method()), &SSL_CTX_free};
  std::shared_ptr<SSL_SESSION> session_;
};

TEST_F(ChainTest, ASessionIsResumedOnlyWhileItsWholeChainIsValid) {
  using enum ResumingClient::Outcome;
  const test::TempDir directory;
  const Files files{directory.path() / "own", directory.path() / "key", directory.path() / "ca",
                    true};
  std::ofstream(files.certificate) << ann_.pem();
  std::ofstream(files.private_key) << ann_.key_pem();
  std::ofstream(files.trusted_ca) << root_.pem();
  const auto server = ServerContext::make(files);
  ASSERT_TRUE(server);
  for (long life_s = 1;; life_s *= 2) {
    const std::time_t ends = std::time(nullptr) + life_s;
    const Issued ca =
        issue({.common_names = {"brief"}, .by = &root_, .is_ca = true, .ends_in_s = life_s});
    const std::time_t surely_ended = std::time(nullptr) + life_s + 1;
    std::vector<ResumingClient> clients;
    std::vector<ResumingClient::Outcome> outcomes;
    for (const int version : {TLS1_2_VERSION, TLS1_3_VERSION}) {
      clients.emplace_back(issue({.by = &ca}), ca, version);
      for (int i = 0; i < 3; ++i) outcomes.push_back(clients.back().visit(**server));
    }
    if (std::time(nullptr) > ends) continue;  // the machine was too slow
    EXPECT_EQ(outcomes,
              (std::vector{full_handshake, resumed, resumed, full_handshake, resumed, resumed}));
    ASSERT_TRUE(test::wait_until([&] { return std::time(nullptr) >= surely_ended; }));
    for (ResumingClient& client : clients) EXPECT_EQ(client.visit(**server), refused);
    return;
  }
}

}  // namespace
}  // namespace conclave::tls
