// TLS as an operator sets it up, and as curl and the other members see it.

#include <filesystem>
#include <fstream>
#include <string>
#include <utility>
#include <vector>

#include <grpcpp/grpcpp.h>

#include "conclave/client/raw.h"

#include "tests/support/issued_certificate.h"
#include "tests/system/server/conclaved_fixture.h"

namespace conclave::test {
namespace {

class CertificatesTest : public ConclavedTest {
 protected:
  std::string url(std::uint16_t port) { return "https://127.0.0.1:" + std::to_string(port); }

  std::string curl(std::vector<std::string> arguments, std::uint16_t port,
                   const std::string& page = "/readyz") {
    std::vector<std::string> all{"/usr/bin/env", "curl", "-sS", "--max-time", "30"};
    for (std::string& argument : arguments) all.push_back(std::move(argument));
    all.push_back(url(port) + page);
    return run(std::move(all));
  }
  std::unique_ptr<Process> serve(std::vector<std::string> flags, const std::string& name) {
    std::vector<std::string> all{CONCLAVE_BIN_DIR "/conclaved", "--name", name, "--data-dir",
                                 (dir_.path() / name).string()};
    for (std::string& flag : flags) all.push_back(std::move(flag));
    return std::make_unique<Process>(std::move(all), dir_.path() / (name + ".log"));
  }
  // Writes certificate and key into one file, and returns its path.
  std::string install(const std::string& name, const Issued& issued) {
    const std::string path = dir_.path() / (name + ".pem");
    std::ofstream(path + ".new") << issued.pem() << issued.key_pem();
    std::filesystem::rename(path + ".new", path);
    return path;
  }
  Issued issue_for_loopback(const std::string& name, long ends_in_s = 3600) const {
    return issue({.common_names = {name},
                  .by = &ca_,
                  .extensions = {{"subjectAltName", "IP:127.0.0.1"}},
                  .begins_in_s = -7200,
                  .ends_in_s = ends_in_s});
  }
  static bool comes_to_log(const Process& server, const std::string& text) {
    return wait_until([&] { return server.output().find(text) != std::string::npos; });
  }

  // It has no basic constraints, as roots that are made with `openssl x509` often do.
  const Issued ca_ = issue({.common_names = {"ca"}, .extensions = {{"keyUsage", "keyCertSign"}}});
};

TEST_F(CertificatesTest, AServerMakesItsOwn) {
  const auto server = serve(
      {"--listen-client-urls", url(port_), "--auto-tls", "--tls-min-version=TLS1.3"}, "alone");
  const std::string made = (dir_.path() / "alone" / "tls" / "clients" / "certificate.pem").string();
  ASSERT_TRUE(wait_until([&] {
    return curl({"--cacert", made}, port_) == "ok\n";
  })) << server->output();
  EXPECT_EQ(curl({"--cacert", made, "--http1.1"}, port_), "ok\n");
  EXPECT_NE(curl({"--cacert", made, "--tls-max", "1.2"}, port_).find("alert protocol version"),
            std::string::npos);
  EXPECT_NE(curl({}, port_).find("self-signed certificate"), std::string::npos);
}

// gRPC's threads outlive main, and one of them may still be closing a TLS connection.
TEST_F(CertificatesTest, NeitherProgramFreesOpensslWhenItExits) {
  const auto probed = [](std::vector<std::string> words) {
    // AddressSanitizer otherwise insists on being the first library.
    words.insert(words.begin(), {"/usr/bin/env", std::string("LD_PRELOAD=") + OPENSSL_PROBE,
                                 "ASAN_OPTIONS=verify_asan_link_order=0"});
    return words;
  };
  const std::string bin = CONCLAVE_BIN_DIR;
  const std::string ca = install("ca", ca_);
  const std::string own = install("own", issue_for_loopback("server"));
  Process server(probed({bin + "/conclaved", "--data-dir", data_dir(), "--listen-client-urls",
                         url(port_), "--cert-file", own, "--key-file", own}),
                 log_path());
  ASSERT_TRUE(comes_to_log(server, "ready to serve")) << server.output();
  EXPECT_EQ(
      run(probed({bin + "/conclave", "--endpoints", url(port_), "--cacert", ca, "put", "k", "v"})),
      "OK\nOpenSSL is usable\n");
  server.kill(SIGTERM);
  EXPECT_EQ(server.wait(), 0);
  EXPECT_TRUE(server.output().ends_with("OpenSSL is usable\n")) << server.output();
}

TEST_F(CertificatesTest, AnExpiryIsAnnouncedAndAnExpiredRenewalIsNotUsed) {
  // The CA's key in this file would cause a warning of its own.
  const std::string ca = dir_.path() / "ca.pem";
  std::ofstream(ca) << ca_.pem();
  const std::string own = install("own", issue_for_loopback("server", 1200));
  const auto server = serve({"--listen-client-urls", url(port_), "--cert-file", own, "--key-file",
                             own, "--trusted-ca-file", ca},
                            "alone");
  ASSERT_TRUE(comes_to_log(*server, "ready to serve")) << server->output();
  EXPECT_TRUE(comes_to_log(*server, ca + " holds a CA certificate without basic constraints"));
  EXPECT_TRUE(comes_to_log(*server, "the certificate in --cert-file expires at "));
  const std::string user = install("user", issue_for_loopback("user"));
  const auto status = [&] {
    auto client = Client::connect(
        {.endpoints = {url(port_)}, .tls = {.ca_file = ca, .cert_file = user, .key_file = user}});
    etcdserverpb::StatusResponse response;
    const auto bytes =
        RawClient(client.value()).call("/etcdserverpb.Maintenance/Status", "", CallKind::read);
    EXPECT_TRUE(bytes && response.ParseFromString(*bytes));
    return response;
  };
  const auto has_metric = [&](const std::string& line) {
    return curl({"--cacert", ca, "--cert", user}, port_, "/metrics").find(line) !=
           std::string::npos;
  };
  ASSERT_EQ(status().warnings_size(), 1);
  EXPECT_EQ(status().errors_size(), 0);
  EXPECT_NE(run({CONCLAVE_BIN_DIR "/conclave", "--endpoints", url(port_), "--cacert", ca, "--cert",
                 user, "--key", user, "status"})
                .find("the certificate in --cert-file expires at "),
            std::string::npos);
  EXPECT_TRUE(has_metric("conclave_certificate_expires_soon{flag=\"cert-file\"} 1\n"));
  EXPECT_TRUE(has_metric("conclave_certificate_expires_soon{flag=\"trusted-ca-file\"} 0\n"));

  install("own", issue_for_loopback("server", -60));
  server->kill(SIGHUP);
  EXPECT_TRUE(comes_to_log(*server, "the former certificate stays in use for=clients"));
  EXPECT_TRUE(comes_to_log(*server, own + " has expired at "));
  EXPECT_EQ(curl({"--cacert", ca, "--cert", user}, port_), "ok\n");

  install("own", issue_for_loopback("server"));
  server->kill(SIGHUP);
  EXPECT_TRUE(comes_to_log(*server, "new connections use the certificate as it is now"));
  EXPECT_TRUE(status().warnings().empty());
  EXPECT_TRUE(has_metric("conclave_certificate_expires_soon{flag=\"cert-file\"} 0\n"));
}

TEST_F(CertificatesTest, ARefusalNamesTheCallerAndTheFlagOfThatPort) {
  const std::string ca = install("ca", ca_);
  const std::string own = install("own", issue_for_loopback("member"));
  const std::vector<std::pair<std::string, std::string>> cases{
      {install("bob", issue_for_loopback("bob")),
       R"(a certificate for "bob", which --peer-cert-allowed-cn does not allow)"},
      {install("eve", issue({{"eve"}})),
       R"(a certificate for "eve", which fails the check against --peer-trusted-ca-file: )"},
      {"", "no certificate, but --peer-trusted-ca-file requires one"}};
  // Each case has a server of its own, since a server logs one refusal in ten seconds.
  for (std::size_t i = 0; i < cases.size(); ++i) {
    const std::uint16_t peer_port = free_port();
    const auto server = serve(
        {"--listen-client-urls=http://127.0.0.1:0", "--listen-peer-urls", url(peer_port),
         "--initial-advertise-peer-urls", url(peer_port), "--peer-cert-file", own,
         "--peer-key-file", own, "--peer-trusted-ca-file", ca, "--peer-cert-allowed-cn=member"},
        "m" + std::to_string(i));
    ASSERT_TRUE(comes_to_log(*server, "ready to serve")) << server->output();
    std::vector<std::string> arguments{"--cacert", ca};
    if (!cases[i].first.empty()) arguments.insert(arguments.end(), {"--cert", cases[i].first});
    curl(arguments, peer_port);
    EXPECT_TRUE(comes_to_log(*server, " showed " + cases[i].second)) << server->output();
    // A current gRPC does not let the handshake know the caller's address.
    if (!grpc::Version().starts_with("1.5")) continue;
    EXPECT_NE(server->output().find("was refused: 127.0.0.1:"), std::string::npos);
  }
}

TEST_F(CertificatesTest, MembersTakeWhatOthersMade) {
  const std::uint16_t peer_ports[] = {free_port(), free_port()};
  const std::string cluster = "a=" + url(peer_ports[0]) + ",b=" + url(peer_ports[1]);
  std::vector<std::unique_ptr<Process>> members;
  std::uint16_t client_port = 0;
  for (int i = 0; i < 2; ++i) {
    client_port = free_port();
    members.push_back(
        serve({"--listen-client-urls", url(client_port), "--auto-tls", "--peer-auto-tls",
               "--listen-peer-urls", url(peer_ports[i]), "--initial-advertise-peer-urls",
               url(peer_ports[i]), "--initial-cluster", cluster},
              i == 0 ? "a" : "b"));
  }
  // A linearizable read needs both.
  EXPECT_TRUE(wait_until([&] { return curl({"-k"}, client_port) == "ok\n"; }))
      << members[0]->output() << members[1]->output();
}

}  // namespace
}  // namespace conclave::test
