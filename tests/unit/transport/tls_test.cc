#include <fstream>

#include <gtest/gtest.h>

#include "tests/support/certificate.h"
#include "tests/support/issued_certificate.h"
#include "tests/support/process.h"
#include "tests/unit/transport/members.h"

namespace conclave::transport {
namespace {

class TlsTest : public ::testing::Test {
 protected:
  TlsTest() {
    std::ofstream(directory_.path() / "peer.crt") << test::kCertificate;
    std::ofstream(directory_.path() / "peer.key") << test::kPrivateKey;
  }
  tls::Files files(bool with_certificate = true, bool require_client_certificate = false) const {
    tls::Files files;
    if (with_certificate) {
      files.certificate = directory_.path() / "peer.crt";
      files.private_key = directory_.path() / "peer.key";
    }
    files.trusted_ca = directory_.path() / "peer.crt";
    files.require_client_certificate = require_client_certificate;
    return files;
  }
  static Result<void> describes(const std::string& url, const tls::Files& tls) {
    return fetch_description({url}, tls, std::chrono::seconds(30),
                             [](const std::string&) { return true; });
  }
  static void start(Member& member, const tls::Files& files) {
    member.options.tls = files;
    member.options.listen_urls = {free_url("https")};
    member.start();
  }

  test::TempDir directory_;
  Member a_{1};
  Member b_{2};
};

TEST_F(TlsTest, MembersThatTrustEachOtherHaveLinks) {
  start(a_, files());
  start(b_, files());
  connect(a_, b_);
}

TEST_F(TlsTest, BothSidesShowTheirCertificates) {
  start(a_, files(true, true));
  start(b_, files(true, true));
  connect(a_, b_);
  EXPECT_TRUE(describes(a_.url(), files()));
}

TEST_F(TlsTest, AStoppedPeerIsGoneAsWithoutTls) {
  start(a_, files(true, true));
  start(b_, files(true, true));
  connect(a_, b_);
  b_.stop();
  EXPECT_TRUE(a_.events.wait_for([&] { return a_.events.gone_counts[2] == 1; }));
}

// The other member does not dial, and trusts only the new certificate.
TEST_F(TlsTest, ARenewedCertificateIsShownAtTheNextDial) {
  start(a_, files(true, true));
  start(b_, files(true, true));
  connect(a_, b_);
  b_.stop();
  ASSERT_TRUE(a_.events.wait_for([&] { return a_.events.gone_counts[2] == 1; }));
  std::ofstream(directory_.path() / "peer.crt") << test::kRenewedCertificate;
  std::ofstream(directory_.path() / "peer.key") << test::kRenewedPrivateKey;
  const int opened = a_.events.look([&] { return a_.events.openings[2]; });
  b_.start();
  b_.links->set_peers({{1, {}}});
  EXPECT_TRUE(a_.events.wait_for([&] { return a_.events.openings[2] > opened; }));
}

TEST_F(TlsTest, AMemberWithoutACertificateIsRefusedWhereOneIsRequired) {
  start(a_, files(true, true));
  const auto refused = describes(a_.url(), files(false));
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error().code, Errc::unavailable);
  start(b_, files(true, false));
  EXPECT_TRUE(describes(b_.url(), files(false)));
}

TEST_F(TlsTest, AnUntrustedCertificateIsReportedAsTheReasonForNoLink) {
  a_.options.dial_timeout = std::chrono::milliseconds(300);
  std::ofstream(directory_.path() / "other.crt") << test::kOtherCertificate;
  tls::Files distrusting = files();
  distrusting.trusted_ca = directory_.path() / "other.crt";
  start(a_, distrusting);
  start(b_, files());
  a_.links->set_peers({b_.as_peer()});
  ASSERT_TRUE(a_.events.wait_for([&] { return !a_.events.failures.empty(); }));
  const auto [peer, reason] = a_.events.look([&] { return a_.events.failures.front(); });
  EXPECT_EQ(peer, 2U);
  EXPECT_NE(reason.find("certificate verify failed"), std::string::npos) << reason;
}

TEST_F(TlsTest, AMemberThatIsDialledNeedsAnAllowedNameToo) {
  start(b_, files());
  tls::Files strict = files(true, true);
  strict.allowed_names = {"localhost"};
  EXPECT_TRUE(describes(b_.url(), strict));
  strict.allowed_names = {"somebody else"};
  a_.options.dial_timeout = std::chrono::milliseconds(300);
  start(a_, strict);
  a_.links->set_peers({b_.as_peer()});
  ASSERT_TRUE(a_.events.wait_for([&] { return !a_.events.failures.empty(); }));
  EXPECT_EQ(a_.events.look([&] { return a_.events.openings[2]; }), 0);
}

TEST_F(TlsTest, AnAllowedNameReplacesNeitherTheCaNorTheHost) {
  tls::Files strict = files();
  strict.allowed_names = {"localhost"};
  a_.options.tls = files();
  a_.options.listen_urls = {"https://127.0.0.2:0"};
  a_.start();
  EXPECT_FALSE(describes(a_.url(), strict));
  start(b_, files());
  strict.trusted_ca = directory_.path() / "other.crt";
  std::ofstream(strict.trusted_ca) << test::kOtherCertificate;
  EXPECT_FALSE(describes(b_.url(), strict));
}

TEST_F(TlsTest, AMemberMayDialWithAnotherCertificate) {
  start(a_, files(true, true));
  tls::Files dialling = files(false);
  dialling.client_certificate = files().certificate;
  dialling.client_private_key = files().private_key;
  EXPECT_TRUE(describes(a_.url(), dialling));
}

TEST_F(TlsTest, BothEndsDecideAboutChainsAsAtTheClientsPort) {
  using test::issue;
  const test::Issued root = issue({.common_names = {"root"}, .is_ca = true});
  const test::Issued trusted = issue({{"trusted"}, &root, true});
  const test::Issued below = issue({{"below"}, &trusted, true});
  const test::Issued revoked = issue({{"revoked"}, &trusted, true});
  int count = 0;
  const auto signed_by = [&](const test::Issued& ca, const std::string& usage) {
    const test::Issued own =
        issue({.by = &ca,
               .extensions = {{"subjectAltName", "IP:127.0.0.1"}, {"extendedKeyUsage", usage}}});
    const std::string stem = directory_.path() / std::to_string(++count);
    tls::Files made{stem + ".crt", stem + ".key", stem + ".ca", true, false, stem + ".crl"};
    std::ofstream(made.certificate) << own.pem() << ca.pem();
    std::ofstream(made.private_key) << own.key_pem();
    std::ofstream(made.trusted_ca) << trusted.pem();
    std::ofstream(made.revoked) << trusted.list_that_revokes(revoked);
    return made;
  };
  const std::string any = "anyExtendedKeyUsage";
  start(a_, signed_by(below, any));
  EXPECT_TRUE(describes(a_.url(), signed_by(trusted, "clientAuth")));
  EXPECT_TRUE(describes(a_.url(), signed_by(below, any)));
  EXPECT_FALSE(describes(a_.url(), signed_by(below, "serverAuth")));
  EXPECT_FALSE(describes(a_.url(), signed_by(root, any)));
  EXPECT_FALSE(describes(a_.url(), signed_by(revoked, any)));
  for (const tls::Files& wrong :
       {signed_by(root, any), signed_by(revoked, any), signed_by(below, "clientAuth")}) {
    Member dialled{3};
    start(dialled, wrong);
    EXPECT_FALSE(describes(dialled.url(), signed_by(below, any))) << wrong.certificate;
  }
}

TEST_F(TlsTest, PlainConnectionsAreRefused) {
  start(a_, files());
  const std::string plain = "http" + a_.url().substr(5);
  EXPECT_FALSE(describes(plain, {}));
}

TEST_F(TlsTest, AFileThatIsMissingIsAnErrorThatNamesIt) {
  a_.options.tls = files();
  a_.options.tls.private_key = "/nowhere/peer.key";
  a_.options.listen_urls = {"https://127.0.0.1:0"};
  const auto links = Links::start(a_.options, a_.events);
  ASSERT_FALSE(links);
  EXPECT_EQ(links.error(), (Error{Errc::io, "cannot read the TLS file /nowhere/peer.key"}));
}

TEST_F(TlsTest, AFileWithoutACertificateIsAnErrorAtTheStart) {
  std::ofstream(directory_.path() / "peer.crt") << "nonsense";
  a_.options.tls = files();
  a_.options.listen_urls = {"https://127.0.0.1:0"};
  const auto links = Links::start(a_.options, a_.events);
  ASSERT_FALSE(links);
  EXPECT_EQ(links.error().code, Errc::io);
}

}  // namespace
}  // namespace conclave::transport
