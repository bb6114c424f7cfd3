// Services by DNS, from a real process, asked with the library that other DNS programs use.

#include <csignal>
#include <string>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <ldns/ldns.h>
#include <netinet/in.h>
#include <sys/socket.h>

#include "conclave/base/os/unique_fd.h"

#include "tests/system/cli/command_fixture.h"

namespace conclave {
namespace {

using test::CommandTest;
using test::Process;
using test::wait_until;
using ::testing::HasSubstr;

class DnsCommandTest : public CommandTest {
 protected:
  // How many addresses the name has.
  static std::size_t addresses(std::uint16_t port, const std::string& name, bool over_tcp) {
    ldns_resolver* resolver = ldns_resolver_new();
    ldns_rdf* server = ldns_rdf_new_frm_str(LDNS_RDF_TYPE_A, "127.0.0.1");
    ldns_resolver_push_nameserver(resolver, server);
    ldns_resolver_set_port(resolver, port);
    ldns_resolver_set_retry(resolver, 1);
    ldns_resolver_set_usevc(resolver, over_tcp);
    ldns_rdf* domain = ldns_dname_new_frm_str(name.c_str());
    ldns_pkt* reply =
        ldns_resolver_query(resolver, domain, LDNS_RR_TYPE_A, LDNS_RR_CLASS_IN, LDNS_RD);
    const std::size_t count = reply == nullptr ? 0 : ldns_pkt_ancount(reply);
    ldns_pkt_free(reply);
    ldns_rdf_deep_free(domain);
    ldns_rdf_deep_free(server);
    ldns_resolver_deep_free(resolver);
    return count;
  }
};

TEST_F(DnsCommandTest, AnswersWithThoseThatGetRequests) {
  Process& dns = conclave({"dns", "--listen", "127.0.0.1:0", "--domain", "test.internal"});
  const std::string begin = "conclave: answers for test.internal on 127.0.0.1:";
  ASSERT_TRUE(wait_until([&] { return dns.output().ends_with("\n"); }));
  ASSERT_THAT(dns.output(), HasSubstr(begin));
  const auto port = static_cast<std::uint16_t>(std::stoi(dns.output().substr(begin.size())));
  for (const char* id : {"a", "b"}) {
    const std::string address = std::string("address=10.0.0.") + (*id == 'a' ? "1" : "2") + ":80";
    EXPECT_EQ(run({"put", std::string("+svc/web/") + id + "/instance", address}).status, 0);
  }
  for (const bool over_tcp : {false, true}) {
    EXPECT_TRUE(wait_until([&] { return addresses(port, "web.test.internal", over_tcp) == 2; }));
  }
  EXPECT_EQ(run({"override", "web", "a", "--status", "down"}).status, 0);
  EXPECT_TRUE(wait_until([&] { return addresses(port, "web.test.internal", false) == 1; }));
  dns.kill(SIGTERM);
  EXPECT_EQ(status_of(dns), 128 + SIGTERM);
}

TEST_F(DnsCommandTest, IdleConnectionsKeepNobodyOut) {
  ASSERT_EQ(run({"put", "+svc/web/a/instance", "address=10.0.0.1:80"}).status, 0);
  Process& dns = conclave({"dns", "--listen", "127.0.0.1:0", "--domain", "test.internal"});
  ASSERT_TRUE(wait_until([&] { return dns.output().ends_with("\n"); }));
  const std::string line = dns.output();
  const auto port = static_cast<std::uint16_t>(std::stoi(line.substr(line.rfind(':') + 1)));
  ASSERT_TRUE(wait_until([&] { return addresses(port, "web.test.internal", true) == 1; }));

  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_port = htons(port);
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  std::vector<UniqueFd> idle;
  for (int i = 0; i < 500; ++i) {
    idle.emplace_back(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0));
    ASSERT_EQ(::connect(idle.back().get(), reinterpret_cast<sockaddr*>(&address), sizeof(address)),
              0);
  }
  EXPECT_EQ(addresses(port, "web.test.internal", true), 1U);
}

TEST_F(DnsCommandTest, WrongInputIsOneClearError) {
  EXPECT_THAT(run({"dns", "--domain", "a b"}).output, HasSubstr("--domain must be a name"));
  EXPECT_THAT(run({"dns", "--listen", "localhost"}).output, HasSubstr("Error: --listen: "));
  EXPECT_THAT(run({"dns", "--listen", "192.0.2.1:5300"}).output,
              HasSubstr("cannot listen on 192.0.2.1 port 5300: "));
}

}  // namespace
}  // namespace conclave
