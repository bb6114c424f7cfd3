// More connections than the process may have file descriptors.

#include <string>
#include <vector>

#include <arpa/inet.h>
#include <sys/socket.h>
#include <unistd.h>

#include "tests/support/http_connection.h"
#include "tests/system/server/conclaved_fixture.h"

namespace conclave::test {
namespace {

class DescriptorsTest : public ConclavedTest {
 protected:
  // Starts the server with a hard limit of descriptors, which it cannot raise.
  void start_with_limit(int descriptors, const std::string& flags = "") {
    std::string line = "ulimit -n " + std::to_string(descriptors) + "; exec";
    for (const std::string& argument : command(data_dir())) line += " '" + argument + "'";
    line += " " + flags;
    server_ =
        std::make_unique<Process>(std::vector<std::string>{"/bin/sh", "-c", line}, log_path());
    ASSERT_TRUE(wait_until([this] { return answers() || server_->poll(); }));
    ASSERT_FALSE(server_->poll()) << server_->output();
  }

  // Opens a connection that sends nothing.
  int connect_silently() const {
    const int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_port = htons(port_);
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    EXPECT_EQ(::connect(fd, reinterpret_cast<const sockaddr*>(&address), sizeof(address)), 0);
    return fd;
  }

  // Leaks connections until the log says `complaint`, and then asks the port for monitoring.
  void expect_monitoring_despite_a_leak(int descriptors, const std::string& flags,
                                        const std::string& complaint) {
    const std::uint16_t monitoring = free_port();
    ASSERT_NO_FATAL_FAILURE(start_with_limit(
        descriptors,
        flags + " --listen-metrics-urls http://127.0.0.1:" + std::to_string(monitoring)));
    std::vector<int> leaked(400);
    for (int& fd : leaked) fd = connect_silently();
    EXPECT_TRUE(wait_until([&] { return server_->output().find(complaint) != std::string::npos; }))
        << server_->output();
    for (const std::string page : {"/livez", "/metrics"}) {
      HttpConnection http(monitoring);
      ASSERT_TRUE(http.send("GET " + page + " HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n"));
      EXPECT_TRUE(http.rest().starts_with("HTTP/1.1 200")) << page;
    }
    for (const int fd : leaked) close(fd);
  }
};

TEST_F(DescriptorsTest, ConnectionsAreTakenAgainWhenSomeAreFree) {
  constexpr int kDescriptors = 100;
  start_with_limit(kDescriptors);
  Client early = connect();
  ASSERT_TRUE(early.put("before", "x"));
  std::vector<int> silent;
  for (int i = 0; i < 2 * kDescriptors; ++i) silent.push_back(connect_silently());
  EXPECT_TRUE(early.put("meanwhile", "x")) << "who is connected is served";
  // The log's next segment needs a descriptor, too; without one the member would end.
  const std::string large(1 << 20, 'v');
  for (int i = 0; i < 70; ++i) ASSERT_TRUE(early.put("large", large)) << i;
  for (const int fd : silent) close(fd);
  EXPECT_TRUE(wait_until([this] { return answers(); })) << server_->output();
}

TEST_F(DescriptorsTest, MonitoringWorksWhenClientsHaveUsedUpTheDescriptors) {
  expect_monitoring_despite_a_leak(200, "--header-timeout=1h",
                                   "the limit of 200 open files is nearly reached");
}

TEST_F(DescriptorsTest, MonitoringWorksWhenClientsHaveUsedUpTheConnections) {
  expect_monitoring_despite_a_leak(1000, "--header-timeout=1h --max-connections=20",
                                   "--max-connections=20 is reached");
}

}  // namespace
}  // namespace conclave::test
