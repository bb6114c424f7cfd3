#include "conclave/base/os/resolver.h"

#include <array>
#include <chrono>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <functional>
#include <stop_token>
#include <string_view>
#include <thread>

#include <arpa/nameser.h>
#include <gtest/gtest.h>
#include <net/if.h>
#include <netdb.h>
#include <sched.h>
#include <sys/ioctl.h>
#include <sys/mount.h>
#include <sys/wait.h>
#include <unistd.h>

#include "conclave/base/os/host_lookups.h"
#include "conclave/base/os/unique_fd.h"

namespace conclave {
namespace {

constexpr int kNoNamespaces = 77;

// Answers "the name exists, but has no such record", unless the name begins with "silent". A name
// that begins with "ipv4" has such an address, and other questions about it are dropped. Names
// that begin with "gone", "failing" and "refused" get those errors. "flaky" fails at first, and
// then is like "ipv4".
[[noreturn]] void answer_without_records(int socket) {
  for (int questions = 1;; ++questions) {
    std::array<unsigned char, 512> packet{};
    SocketAddress from{.size = sizeof(sockaddr_storage)};
    ssize_t size = ::recvfrom(socket, packet.data(), packet.size() / 2, 0,
                              reinterpret_cast<sockaddr*>(&from.storage), &from.size);
    constexpr std::size_t kNameOffset = 13;
    const auto is = [&packet](std::string_view name) {
      return std::memcmp(&packet[kNameOffset], name.data(), name.size()) == 0;
    };
    if (size < 4 || is("silent")) continue;
    // A lookup asks twice for each of the two families.
    const bool fails = is("failing") || (is("flaky") && questions <= 4);
    if (is("ipv4") || (is("flaky") && !fails)) {
      if (packet[size - 3] != 1) continue;
      constexpr unsigned char kRecord[] = {0xc0, 12, 0, 1, 0, 1, 0, 0, 0, 9, 0, 4, 127, 0, 0, 7};
      std::memcpy(&packet[size], kRecord, sizeof(kRecord));
      size += std::ssize(kRecord);
      packet[7] = 1;
    }
    packet[2] = 0x85;
    packet[3] = 0x80;
    if (fails) packet[3] |= ns_r_servfail;
    if (is("gone")) packet[3] |= ns_r_nxdomain;
    if (is("refused")) packet[3] |= ns_r_refused;
    ::sendto(socket, packet.data(), static_cast<std::size_t>(size), 0, from.get(), from.size);
  }
}

// Gives this process a network, an /etc and a name server of its own.
bool enter_own_network(const std::string& etc) {
  if (::unshare(CLONE_NEWUSER | CLONE_NEWNS | CLONE_NEWNET) != 0) return false;
  if (::mount(etc.c_str(), "/etc", nullptr, MS_BIND, nullptr) != 0) return false;
  UniqueFd socket(::socket(AF_INET, SOCK_DGRAM, 0));
  if (!socket.valid()) return false;
  ifreq loopback{.ifr_ifrn = {"lo"}, .ifr_ifru = {.ifru_flags = IFF_UP}};
  if (::ioctl(socket.get(), SIOCSIFFLAGS, &loopback) != 0) return false;
  const SocketAddress address = resolve_host("127.0.0.1", 53, AI_NUMERICHOST)->front();
  if (::bind(socket.get(), address.get(), address.size) != 0) return false;
  std::thread([socket = std::move(socket)] { answer_without_records(socket.get()); }).detach();
  return true;
}

void expect_in_own_network(const std::function<bool()>& holds, const char* sources = "files dns",
                           const char* settings = "nameserver 127.0.0.1\noptions timeout:30") {
  std::string etc = testing::TempDir() + "etc-XXXXXX";
  ASSERT_NE(::mkdtemp(etc.data()), nullptr);
  std::ofstream(etc + "/hosts") << "127.0.0.1 twice\n127.0.0.1 twice\n";
  std::ofstream(etc + "/host.conf") << "multi on\n";
  std::ofstream(etc + "/nsswitch.conf") << "hosts: " << sources << "\n";
  std::ofstream(etc + "/resolv.conf") << settings << "\n";
  const pid_t child = ::fork();
  if (child == 0) ::_exit(!enter_own_network(etc) ? kNoNamespaces : holds() ? 0 : 1);
  int status = -1;
  ::waitpid(child, &status, 0);
  std::filesystem::remove_all(etc);
  if (WEXITSTATUS(status) == kNoNamespaces) GTEST_SKIP() << "no namespaces may be made here";
  EXPECT_EQ(status, 0);
}

TEST(Resolver, AnAddressThatIsListedTwiceComesOnce) {
  expect_in_own_network([] {
    const auto found = resolve_host("twice", 80);
    return found && found->size() == 1;
  });
}

TEST(Resolver, ANameWithoutAnAddressIsNotFound) {
  expect_in_own_network([] {
    const auto found = resolve_host("empty.test", 80);
    return !found && found.error().code == Errc::not_found;
  });
}

bool fails_with(Errc code, const char* host) {
  const auto found = resolve_host(host, 80);
  return !found && found.error().code == code;
}

TEST(Resolver, ALaterSourceDoesNotHideAnOutageOfTheNameServers) {
  for (const char* sources : {"files dns", "dns files", "dns [NOTFOUND=return] files"}) {
    SCOPED_TRACE(sources);
    expect_in_own_network(
        [] {
          return fails_with(Errc::io, "flaky.test") && fails_with(Errc::io, "failing.test") &&
                 fails_with(Errc::io, "refused.test") && fails_with(Errc::not_found, "gone.test") &&
                 fails_with(Errc::not_found, "empty.test");
        },
        sources);
  }
  const auto is_outage = [] { return fails_with(Errc::io, "silent.test"); };
  expect_in_own_network(is_outage, "dns files",
                        "nameserver 127.0.0.1\noptions timeout:1 attempts:1");
  expect_in_own_network(is_outage, "dns files", "nameserver 127.0.0.2");
}

TEST(Resolver, AMachineWithoutNameServersHasNoOutage) {
  const auto is_unknown = [] { return fails_with(Errc::not_found, "failing.test"); };
  expect_in_own_network(is_unknown, "files");
  expect_in_own_network(is_unknown, "dns files", "");
}

TEST(HostLookups, ALookupThatHangsHoldsUpNoOther) {
  expect_in_own_network([] {
    const Instant late = BootClock::now() + std::chrono::minutes(1);
    HostLookups lookups;
    lookups.ask("silent.test");
    lookups.ask("twice");
    const auto answers = lookups.await_responses(late, {});
    if (answers.size() != 1 || answers[0].host != "twice" || !answers[0].addresses) return false;
    std::stop_source stop;
    stop.request_stop();
    return lookups.await_responses(late, stop.get_token()).empty() &&
           lookups.await_responses(BootClock::now() + std::chrono::milliseconds(1), {}).empty() &&
           lookups.is_busy();
  });
}

TEST(HostLookups, ADroppedQuestionForIpv6DoesNotHoldBackTheOtherAddress) {
  expect_in_own_network([] {
    HostLookups lookups;
    lookups.ask("ipv4.test");
    const auto answers = lookups.await_responses(BootClock::now() + std::chrono::seconds(20), {});
    return answers.size() == 1 && answers[0].addresses &&
           answers[0].addresses->front().ip() == "127.0.0.7" && !lookups.is_busy();
  });
}

}  // namespace
}  // namespace conclave
