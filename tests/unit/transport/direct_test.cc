// Direct connections: who gets one, and that packets cannot tell the difference.

#include <array>
#include <atomic>
#include <fstream>
#include <future>

#include <gtest/gtest.h>
#include <poll.h>
#include <sys/socket.h>

#include "conclave/base/os/acceptor.h"
#include "conclave/base/text/url.h"
#include "conclave/transport/direct/direct_failures.h"
#include "conclave/transport/direct/direct_hub.h"
#include "conclave/transport/prober.h"

#include "tests/support/certificate.h"
#include "tests/support/process.h"
#include "tests/unit/transport/members.h"

namespace conclave::transport {
namespace {

using std::chrono::milliseconds;

bool becomes_readable(int fd, milliseconds patience) {
  pollfd polled{fd, POLLIN, 0};
  return poll(&polled, 1, static_cast<int>(patience.count())) > 0;
}

// The parameter says whether the links have TLS.
class DirectTest : public ::testing::TestWithParam<bool> {
 protected:
  DirectTest() {
    if (!GetParam()) return;
    const std::string certificate = directory_.path() / "peer.crt";
    const std::string key = directory_.path() / "peer.key";
    std::ofstream(certificate) << test::kCertificate;
    std::ofstream(key) << test::kPrivateKey;
    for (Member* member : {&a_, &b_}) {
      member->options.tls = {certificate, key, certificate, true};
      member->options.listen_urls = {free_url("https")};
    }
  }
  // Only A dials, so each lane has one link.
  void start() {
    a_.start();
    b_.start();
    a_.links->set_peers({b_.as_peer()});
    await_openings(2);
  }
  void await_openings(int count) {
    ASSERT_TRUE(a_.events.wait_for([&] { return a_.events.openings[2] == count; }));
    ASSERT_TRUE(b_.events.wait_for([&] { return b_.events.openings[1] == count; }));
  }
  // Sends numbered packets until one of them is found in the inbox, and expects all in order.
  static void send_until_direct(Member& from, Member& to) {
    const std::shared_ptr<Inbox> inbox = to.links->inbox();
    inbox->set_lent(true);
    std::vector<std::string> sent;
    const auto count = [&] { return to.events.look([&] { return to.events.packets.size(); }); };
    ASSERT_TRUE(test::wait_until([&] {
      for (int i = 0; i < 100; ++i) {
        from.links->send(to.id(), Lane::bulk, sent.emplace_back(std::to_string(sent.size())));
      }
      return becomes_readable(inbox->descriptor(), milliseconds(0));
    }));
    ASSERT_TRUE(test::wait_until([&] {
      inbox->receive();
      return count() >= sent.size();
    }));
    inbox->set_lent(false);
    EXPECT_EQ(to.events.look([&] { return std::exchange(to.events.packets, {}); }), sent);
  }

  test::TempDir directory_;
  Member a_{1};
  Member b_{2};
};

TEST_P(DirectTest, NoPacketIsLostOrOvertakenAtTheSwitch) {
  start();
  send_until_direct(a_, b_);
  send_until_direct(b_, a_);
  EXPECT_EQ(a_.events.look([&] { return a_.events.losses[2]; }), 0);
}

TEST_P(DirectTest, MorePacketsThanTheSocketTakesArriveWhole) {
  start();
  send_until_direct(a_, b_);
  std::vector<std::string> sent{"", std::string(a_.options.packet_bytes_max, 'x'), "", "last"};
  for (std::size_t i = 0; i < sent[1].size(); i += 1001) sent[1][i] = static_cast<char>(i);
  std::vector<std::string> packets = sent;
  packets.insert(packets.begin() + 2, sent[1] + "too long");
  a_.links->send_all(2, Lane::bulk, packets);
  ASSERT_TRUE(b_.events.wait_for([&] { return b_.events.packets.size() >= sent.size(); }));
  EXPECT_TRUE(b_.events.packets == sent);
  EXPECT_EQ(a_.links->traffic().at(2)->send_failures, 1U);
}

TEST_P(DirectTest, PacketsInALentInboxArriveBeforeTheLinkEnds) {
  start();
  send_until_direct(a_, b_);
  b_.links->inbox()->set_lent(true);
  a_.links->send(2, Lane::bulk, "farewell");
  a_.stop();
  EXPECT_TRUE(b_.events.wait_for([&] { return !b_.events.packets.empty(); }));
  const std::shared_ptr<Inbox> inbox = b_.links->inbox();
  b_.stop();
  EXPECT_FALSE(becomes_readable(inbox->descriptor(), milliseconds(0)));
  inbox->receive();
}

// A packet that is a little too long for B breaks a direct connection, but passes on a stream.
TEST_P(DirectTest, AfterTwoBreaksOfOnlyTheDirectConnectionPacketsStayOnTheStream) {
  b_.options.packet_bytes_max = 100;
  const std::string breaking(101, 'x');
  start();
  for (const int openings : {3, 4}) {
    send_until_direct(a_, b_);
    a_.links->send(2, Lane::bulk, breaking);
    await_openings(openings);
  }
  for (std::size_t sent = 1; sent <= 200; ++sent) {
    a_.links->send(2, Lane::bulk, breaking);
    ASSERT_TRUE(b_.events.wait_for(
        [&] { return b_.events.packets.size() == sent || b_.events.openings[1] > 4; }));
    ASSERT_EQ(b_.events.look([&] { return b_.events.openings[1]; }), 4);
  }
  EXPECT_EQ(b_.events.look([&] { return b_.events.fallbacks[1]; }), 1);
}

TEST_P(DirectTest, RestartsOfTheCallerDoNotCountAsSuchBreaks) {
  b_.start();
  for (const int openings : {2, 4, 6}) {
    a_.start();
    a_.links->set_peers({b_.as_peer()});
    await_openings(openings);
    send_until_direct(a_, b_);
    a_.stop();
  }
  EXPECT_TRUE(b_.events.look([&] { return b_.events.fallbacks.empty(); }));
}

INSTANTIATE_TEST_SUITE_P(PlainAndTls, DirectTest, ::testing::Bool());

class DirectHubTest : public ::testing::Test {
 protected:
  DirectHubTest() : acceptor_(*Acceptor::bind(*parse_url("http://127.0.0.1:0"))) {
    const auto started = acceptor_->start([this](int, int fd) {
      hub_.answer(UniqueFd(fd), [this](int passed) {
        char first = 0;
        passed_on_ = recv(passed, &first, 1, 0) == 1 ? first : '0';
        close(passed);
      });
    });
    EXPECT_TRUE(started);
  }
  ~DirectHubTest() override { acceptor_->stop(); }

  SocketAddress address() const { return socket_address(acceptor_->url()).value(); }
  DirectSocket dial(const Ticket& ticket) {
    const auto dialled = std::make_shared<std::promise<DirectSocket>>();
    hub_.dial(address(), ticket,
              [dialled](DirectSocket socket) { dialled->set_value(std::move(socket)); });
    return dialled->get_future().get();
  }
  UniqueFd connect_and_send(std::string_view bytes) const {
    UniqueFd fd(socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0));
    if (fd.get() < 0) return fd;
    EXPECT_EQ(::connect(fd.get(), address().get(), address().size), 0);
    send(fd.get(), bytes.data(), bytes.size(), MSG_NOSIGNAL);
    return fd;
  }
  std::shared_ptr<DirectConnection> add(DirectSocket socket) {
    auto connection = hub_.add(std::move(socket), {1000, 100, [this](const auto&) { ++delivered_; },
                                                   [this] { ++broken_; }});
    connection->begin_reading();
    return connection;
  }

  std::atomic<char> passed_on_{0};
  std::atomic<int> delivered_{0};
  std::atomic<int> broken_{0};
  DirectHub hub_{{milliseconds(80), milliseconds(80)}, std::chrono::seconds(60)};
  std::unique_ptr<Acceptor> acceptor_;
};

TEST_F(DirectHubTest, OnlyTheWholeTicketOpensAConnection) {
  const Ticket ticket = hub_.issue_ticket(/*has_tls=*/true);
  const Ticket other = Ticket::draw(/*has_tls=*/true);
  EXPECT_FALSE(dial({other.name, ticket.key}).fd);
  EXPECT_FALSE(dial({ticket.name, other.key}).fd);
  const UniqueFd plain = connect_and_send("CONCLAVE DIRECT 1\r\n\r\n" + ticket.name + "no TLS");
  char byte = 0;
  EXPECT_LE(recv(plain.get(), &byte, 1, 0), 0);
  EXPECT_TRUE(dial(ticket).fd);
  EXPECT_NE(hub_.redeem(ticket).tls, nullptr);
  EXPECT_FALSE(dial(ticket).fd) << "it has ended";
}

TEST_F(DirectHubTest, ALinkWithTlsTakesNoTicketWithoutAKey) {
  EXPECT_FALSE(hub_.issue_ticket(/*has_tls=*/false).is_usable(/*has_tls=*/true));
  EXPECT_TRUE(hub_.issue_ticket(/*has_tls=*/true).is_usable(/*has_tls=*/true));
  EXPECT_FALSE(Ticket().is_usable(/*has_tls=*/false));
}

TEST_F(DirectHubTest, OtherCallersArePassedOnUnread) {
  const UniqueFd http2 = connect_and_send("PRI * HTTP/2.0");
  EXPECT_TRUE(test::wait_until([&] { return passed_on_ == 'P'; }));
  const UniqueFd silent = connect_and_send("");
  EXPECT_TRUE(test::wait_until([&] { return passed_on_ == '0'; }));
}

TEST_F(DirectHubTest, AConnectionBreaksOnlyIfItsPingsAreNotAnswered) {
  Ticket ticket = hub_.issue_ticket(/*has_tls=*/true);
  const auto caller = add(dial(ticket));
  const auto called = add(hub_.redeem(ticket));
  ticket = hub_.issue_ticket(/*has_tls=*/false);
  const DirectSocket mute = dial(ticket);
  const auto unanswered = add(hub_.redeem(ticket));
  ASSERT_TRUE(test::wait_until([&] { return broken_ > 0; }));
  std::array<std::string, 1> packet{"x"};
  EXPECT_EQ(unanswered->send(packet).packets, 0U);
  EXPECT_EQ(caller->send(packet).packets, 1U);
  EXPECT_TRUE(test::wait_until([&] { return delivered_ == 1; }));
  EXPECT_EQ(broken_, 1);
}

TEST(DirectFailures, RareOnesDoNotCount) {
  using std::chrono::hours;
  const DirectFailures::Time start{};
  DirectFailures failures;
  failures.add("a", start);
  failures.add("a", start + hours(1));
  EXPECT_FALSE(failures.are_frequent("a", start + hours(1)));
  failures.add("a", start + hours(1));
  EXPECT_TRUE(failures.are_frequent("a", start + hours(1)));
  EXPECT_FALSE(failures.are_frequent("b", start + hours(1)));
}

TEST(DirectFrames, AreFoundInPiecesOfAnySize) {
  const std::vector<std::string> packets{"one", "", std::string(100, 'x'), ""};
  std::string bytes;
  for (const std::string& packet : packets) {
    append_le(bytes, kPongFrame);
    append_frame(bytes, packet);
  }
  for (std::size_t size = 1; size <= bytes.size(); ++size) {
    FrameReader reader(100);
    FrameReader::Found found;
    for (std::size_t at = 0; at < bytes.size(); at += size) {
      ASSERT_TRUE(reader.add(std::string_view(bytes).substr(at, size), found));
    }
    EXPECT_EQ(found.packets, packets) << size;
    EXPECT_FALSE(found.has_ping);
  }
  FrameReader::Found found;
  EXPECT_FALSE(FrameReader(99).add(bytes, found));
}

TEST(DirectFrames, TlsHidesThemAndNoticesAChange) {
  using tls::SharedKeySession;
  const std::string key = Ticket::draw(/*has_tls=*/true).key;
  SharedKeySession client(SharedKeySession::Role::client, key);
  SharedKeySession server(SharedKeySession::Role::server, key);
  std::string plain;
  std::string bytes;
  for (SharedKeySession* end : {&client, &server, &client, &server}) {
    ASSERT_TRUE(end->decrypt(std::exchange(bytes, {}), plain));
    end->take_output(bytes);
  }
  ASSERT_TRUE(client.is_established() && server.is_established() && client.encrypt("a secret"));
  client.take_output(bytes);
  EXPECT_EQ(bytes.find("secret"), std::string::npos);
  bytes.back() = static_cast<char>(bytes.back() ^ 1);
  EXPECT_FALSE(server.decrypt(bytes, plain));
  EXPECT_EQ(plain, "");
}

TEST(GrpcTarget, ListsOnlyWholeAddresses) {
  EXPECT_TRUE(lists_host("ipv4:10.0.0.1:2380,10.0.0.2:2380", "10.0.0.1"));
  EXPECT_TRUE(lists_host("ipv4:10.0.0.1:2380,10.0.0.2:2380", "10.0.0.2"));
  EXPECT_TRUE(lists_host("ipv6:%5Bfd00::1%5D:2380,%5B::ffff:10.0.0.1%5D:2380", "10.0.0.1"));
  EXPECT_TRUE(lists_host("ipv6:%5Bfd00::1%5D:2380", "fd00::1"));
  EXPECT_FALSE(lists_host("ipv4:110.0.0.1:2380", "10.0.0.1"));
  EXPECT_FALSE(lists_host("ipv6:%5Bfd00::1%5D:2380", "::1"));
  EXPECT_FALSE(lists_host("", "10.0.0.1"));
}

}  // namespace
}  // namespace conclave::transport
