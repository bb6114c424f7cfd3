// TLS on the client port.

#include <filesystem>
#include <fstream>
#include <future>
#include <mutex>
#include <vector>

#include <unistd.h>

#include "tests/support/certificate.h"
#include "tests/support/process.h"
#include "tests/unit/front/front_fixture.h"
#include "tests/unit/front/raw_client.h"

namespace conclave::front {
namespace {

namespace pb = etcdserverpb;

class TlsTest : public FrontTest {
 protected:
  void SetUp() override {
    folder_ =
        std::filesystem::path(::testing::TempDir()) / ("conclave_tls_" + std::to_string(getpid()));
    std::filesystem::create_directories(folder_);
    std::ofstream(folder_ / "server.crt") << test::kCertificate;
    std::ofstream(folder_ / "server.key") << test::kPrivateKey;
  }
  void TearDown() override { std::filesystem::remove_all(folder_); }

  FrontOptions options(bool require_client_certificate) {
    FrontOptions options;
    options.listen_urls = {{"https", "127.0.0.1", 0}};
    options.tls.certificate = folder_ / "server.crt";
    options.tls.private_key = folder_ / "server.key";
    if (require_client_certificate) options.tls.trusted_ca = folder_ / "server.crt";
    options.tls.require_client_certificate = require_client_certificate;
    return options;
  }
  grpc::Status put(const std::shared_ptr<grpc::ChannelCredentials>& credentials) {
    grpc::ChannelArguments arguments;
    arguments.SetSslTargetNameOverride("localhost");  // not every machine can resolve it
    const auto channel = grpc::CreateCustomChannel(
        "127.0.0.1:" + std::to_string(front_->urls().front().port), credentials, arguments);
    pb::PutResponse response;
    return pb::KV::NewStub(channel)->Put(context().get(), {}, &response);
  }
  static std::shared_ptr<grpc::ChannelCredentials> client(bool with_certificate) {
    grpc::SslCredentialsOptions options;
    options.pem_root_certs = test::kCertificate;
    if (with_certificate) {
      options.pem_cert_chain = test::kCertificate;
      options.pem_private_key = test::kPrivateKey;
    }
    return grpc::SslCredentials(options);
  }

  std::filesystem::path folder_;
};

TEST_F(TlsTest, ServesClientsThatTrustTheCertificate) {
  listen(options(false));
  EXPECT_TRUE(put(client(false)).ok());
  EXPECT_FALSE(put(grpc::InsecureChannelCredentials()).ok());
}

TEST_F(TlsTest, APortThatIsListedWithBothSchemesServesBoth) {
  FrontOptions both = options(false);
  const std::uint16_t port = test::free_port();
  both.listen_urls = {{"http", "127.0.0.1", port}, {"https", "127.0.0.1", port}};
  listen(both);
  EXPECT_TRUE(put(client(false)).ok());
  EXPECT_TRUE(put(grpc::InsecureChannelCredentials()).ok());
}

TEST_F(TlsTest, RefusesAClientWithoutTheCertificateItAsksFor) {
  listen(options(true));
  EXPECT_EQ(put(client(false)).error_code(), grpc::StatusCode::UNAVAILABLE);
  EXPECT_TRUE(put(client(true)).ok());
}

TEST_F(TlsTest, ACertificateNamesTheUserWhereThatIsAskedFor) {
  handler_.ask_who();
  listen(options(true));
  EXPECT_TRUE(put(client(true)).ok());
  EXPECT_EQ(handler_.last_caller(), "nobody");
  FrontOptions with = options(true);
  with.certificates_name_users = true;
  listen(with);
  EXPECT_TRUE(put(client(true)).ok());
  EXPECT_EQ(handler_.last_caller(), "/localhost");
}

TEST_F(TlsTest, TellsWhyATrustedCertificateIsRefused) {
  std::promise<std::string> refused;
  std::once_flag once;
  FrontOptions with = options(true);
  with.tls.allowed_names = {"somebody else"};
  with.tls.on_refused = [&](const std::string& why) {
    std::call_once(once, [&] { refused.set_value(why); });
  };
  listen(with);
  EXPECT_EQ(put(client(true)).error_code(), grpc::StatusCode::UNAVAILABLE);
  const std::string why = refused.get_future().get();
  EXPECT_NE(why.find("refused: 127.0.0.1:"), std::string::npos) << why;
  EXPECT_TRUE(why.ends_with(R"("localhost", which --client-cert-allowed-cn does not allow)"))
      << why;
  front_.reset();  // it may still be refusing
}

TEST_F(TlsTest, ASlowHandshakeIsLoggedApartFromRefusedCertificates) {
  std::vector<std::string> cut;
  std::vector<std::string> refused;
  FrontOptions with = options(false);
  with.tls_handshake_timeout = std::chrono::milliseconds(1);
  with.hooks.on_shortage = [&](const std::string& line) { cut.push_back(line); };
  with.tls.on_refused = [&](const std::string& why) { refused.push_back(why); };
  listen(with);
  RawClient(front_->urls().front()).read_to_the_end();
  front_.reset();  // ends the thread that writes the lines
  ASSERT_EQ(cut.size(), 1U);
  EXPECT_TRUE(cut[0].starts_with("closed the connection of 127.0.0.1:")) << cut[0];
  EXPECT_TRUE(refused.empty());
}

TEST_F(TlsTest, NewConnectionsGetTheCertificateThatTheFilesHoldNow) {
  std::mutex mutex;
  std::vector<std::string> refused;
  FrontOptions with = options(false);
  with.tls.on_refused = [&](const std::string& why) {
    const std::lock_guard guard(mutex);
    refused.push_back(why);
  };
  listen(with);
  ASSERT_TRUE(put(client(false)).ok());

  std::ofstream(folder_ / "server.crt") << test::kRenewedCertificate;
  EXPECT_TRUE(put(client(false)).ok()) << "the key is not its own, so the former pair stays";
  {
    const std::lock_guard guard(mutex);
    ASSERT_EQ(refused.size(), 1U) << "one line, however many connections come";
    EXPECT_NE(refused[0].find("holds no key of the certificate"), std::string::npos) << refused[0];
  }
  std::ofstream(folder_ / "server.key") << test::kRenewedPrivateKey;
  grpc::SslCredentialsOptions renewed;
  renewed.pem_root_certs = test::kRenewedCertificate;
  EXPECT_TRUE(put(grpc::SslCredentials(renewed)).ok());
  EXPECT_FALSE(put(client(false)).ok()) << "who trusts the former one alone";
  front_.reset();  // it may still be refusing
}

TEST_F(TlsTest, AFileWithoutACertificateIsAnErrorAtTheStart) {
  std::ofstream(folder_ / "server.crt") << "nonsense";
  const auto front = Front::listen(options(false), handler_);
  ASSERT_FALSE(front);
  EXPECT_EQ(front.error().message,
            "TLS file " + (folder_ / "server.crt").string() + " holds no certificate");
}

}  // namespace
}  // namespace conclave::front
