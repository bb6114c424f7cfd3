#include <filesystem>
#include <fstream>

#include <grpcpp/grpcpp.h>

#include "conclave/base/os/file.h"

#include "tests/system/client/etcd_fixture.h"

namespace conclave {
namespace {

// An etcd that serves only TLS and requires a client certificate. openssl creates the files.
class Tls : public EtcdFixture {
 protected:
  void SetUp() override {
    if (!std::filesystem::exists(kOpenssl)) GTEST_SKIP() << "no " << kOpenssl;
    make_authority("ca");
    make_authority("stranger");
    make_certificate("server", "ca");
    make_certificate("client", "ca");
    flags_.insert(flags_.end(),
                  {"--cert-file", file("server.pem"), "--key-file", file("server.key"),
                   "--trusted-ca-file", file("ca.pem"), "--client-cert-auth"});
    start(1,
          {.tls = {.ca_file = file("ca.pem"),
                   .cert_file = file("client.pem"),
                   .key_file = file("client.key")}},
          flags_);
  }

  std::string file(const std::string& name) const { return (directory_.path() / name).string(); }

  void openssl(std::vector<std::string> arguments) {
    arguments.insert(arguments.begin(), kOpenssl);
    test::Process process(arguments, file("openssl.log"));
    ASSERT_EQ(process.wait(), 0) << process.output();
  }

  void make_authority(const std::string& name) {
    openssl({"req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1", "-nodes",
             "-days", "2", "-subj", "/CN=" + name, "-keyout", file(name + ".key"), "-out",
             file(name + ".pem")});
  }

  void make_certificate(const std::string& name, const std::string& authority) {
    std::ofstream(file("extensions"))
        << "subjectAltName=IP:127.0.0.1,DNS:store.example,DNS:localhost\n"
           "extendedKeyUsage=serverAuth,clientAuth\n";
    openssl({"req", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:" + curve_, "-nodes", "-subj",
             "/CN=" + name, "-keyout", file(name + ".key"), "-out", file(name + ".csr")});
    openssl({"x509", "-req", "-days", "2", "-in", file(name + ".csr"), "-CA",
             file(authority + ".pem"), "-CAkey", file(authority + ".key"), "-CAcreateserial",
             "-extfile", file("extensions"), "-out", file(name + ".pem")});
  }

  static constexpr const char* kOpenssl = "/usr/bin/openssl";
  test::TempDir directory_;
  std::string curve_ = "prime256v1";
  std::vector<std::string> flags_;
};

class Tls12WithP384 : public Tls {
 protected:
  Tls12WithP384() {
    // etcd 3.4 cannot be limited to TLS 1.2.
    binary_ = CONCLAVE_PEERS_DIR "/etcd-3.7";
    if (!std::filesystem::exists(binary_)) binary_ = CONCLAVED;
    flags_ = {"--tls-max-version", "TLS1.2"};
    curve_ = "secp384r1";
  }
};

TEST_F(Tls12WithP384, BothSidesMayHaveSuchAKey) {
  unwrap(client().put("k", "v"));
}

TEST_F(Tls12WithP384, TheEndpointMayBeAName) {
  ClientOptions options = client().options();
  options.endpoints = {"localhost" + options.endpoints[0].substr(options.endpoints[0].rfind(':'))};
  unwrap(unwrap(Client::connect(options)).put("k", "v"));
}

TEST_F(Tls12WithP384, TheApplicationsOwnConnectionsKeepTheirCurve) {
  if (!grpc::Version().starts_with("1.5")) GTEST_SKIP() << "this gRPC offers all curves by itself";
  unwrap(client().put("k", "v"));
  const std::string endpoint = client().options().endpoints[0];
  const auto own =
      grpc::CreateChannel("127.0.0.1" + endpoint.substr(endpoint.rfind(':')),
                          grpc::SslCredentials({unwrap(read_file(file("ca.pem"))),
                                                unwrap(read_file(file("client.key"))),
                                                unwrap(read_file(file("client.pem")))}));
  grpc_connectivity_state state = own->GetState(true);
  while (state < GRPC_CHANNEL_READY) {
    ASSERT_TRUE(
        own->WaitForStateChange(state, std::chrono::system_clock::now() + std::chrono::minutes(1)));
    state = own->GetState(true);
  }
  EXPECT_EQ(state, GRPC_CHANNEL_TRANSIENT_FAILURE);
}

TEST_F(Tls, BothSidesProveWhoTheyAre) {
  unwrap(client().put("k", "v"));

  ClientOptions options = client().options();
  const auto error_with = [&options] {
    Client other = unwrap(Client::connect(options));
    const auto put = other.put("k", "w", {.timeout = std::chrono::seconds(2)});
    return put ? Errc{} : put.error().code;
  };
  options.tls.server_name = "store.example";
  EXPECT_EQ(error_with(), Errc{});
  options.tls.server_name = "elsewhere.example";
  EXPECT_EQ(error_with(), Errc::unavailable);

  options = client().options();
  options.tls.ca_file = file("stranger.pem");
  EXPECT_EQ(error_with(), Errc::unavailable);

  options = client().options();
  options.tls.cert_file.clear();
  options.tls.key_file.clear();
  EXPECT_NE(error_with(), Errc{});
}

TEST_F(Tls, AClientWithoutItIsToldSo) {
  const std::string endpoint = client().options().endpoints.front();
  const std::string port = endpoint.substr(endpoint.rfind(':'));
  Client plain = unwrap(Client::connect({.endpoints = {"127.0.0.1" + port}}));
  EXPECT_TRUE(test::wait_until([&] {
    const auto got = plain.get("k", {.timeout = std::chrono::milliseconds(500)});
    return !got && got.error().message.ends_with("if the server uses TLS, write https://");
  }));
}

TEST_F(Tls, ARenewedCertificateNeedsNoRestart) {
  make_certificate("renewed", "stranger");
  ClientOptions options = client().options();
  options.tls.cert_file = file("renewed.pem");
  options.tls.key_file = file("renewed.key");
  Client other = unwrap(Client::connect(options));
  EXPECT_FALSE(other.get("k", {.timeout = std::chrono::milliseconds(500)}));
  make_certificate("renewed", "ca");
  EXPECT_TRUE(test::wait_until([&] { return static_cast<bool>(other.get("k")); }));
}

}  // namespace
}  // namespace conclave
