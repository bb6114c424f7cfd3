// What becomes of a write that meets a server which is shutting down.
#include <chrono>
#include <cstdint>
#include <future>
#include <memory>
#include <string>
#include <thread>

#include <fcntl.h>
#include <gtest/gtest.h>
#include <sys/socket.h>
#include <unistd.h>

#include "conclave/base/os/acceptor.h"
#include "conclave/client/client.h"

namespace conclave {
namespace {

constexpr char kProbeStream = 1;  // the client's first call only asks for a sign of life
constexpr char kPutStream = 3;

// Speaks just enough HTTP/2 (RFC 9113) to answer the probe and read a put. Then it sends a GOAWAY
// that names `last_stream` as the last one that it may have carried out, and hangs up for good.
class LeavingServer {
 public:
  explicit LeavingServer(char last_stream)
      : acceptor_(Acceptor::bind({"http", "127.0.0.1", 0}).value()) {
    EXPECT_TRUE(acceptor_->start([this](int, int fd) { connection_.set_value(fd); }));
    thread_ = std::jthread([this, last_stream] { serve(last_stream); });
  }
  std::string endpoint() const { return acceptor_->url().address(); }

 private:
  enum Type : char { kData = 0, kHeaders = 1, kSettings = 4, kGoAway = 7 };
  static constexpr std::size_t kPrefaceBytes = 24;
  static constexpr std::size_t kHeadBytes = 9;

  void serve(char last_stream) {
    fd_ = connection_.get_future().get();
    acceptor_->stop();
    fcntl(fd_, F_SETFL, 0);
    write_frame(kSettings, "");
    read(kPrefaceBytes);
    read_request(kProbeStream);
    constexpr char kEndsHeadAndStream = 5;
    write_frame(kHeaders, field(":status", "200") + field("grpc-status", "12"), kEndsHeadAndStream,
                kProbeStream);
    read_request(kPutStream);
    write_frame(kGoAway, {0, 0, 0, last_stream, 0, 0, 0, 0});
    // Closing with unread bytes would reset the connection, and could drop the GOAWAY.
    shutdown(fd_, SHUT_WR);
    read(1 << 16);
    close(fd_);
  }
  void read_request(char stream) const {
    for (;;) {
      const std::string head = read(kHeadBytes);
      ASSERT_NE(head, std::string(kHeadBytes, '\0')) << "the client has hung up";
      read(static_cast<std::uint8_t>(head[1]) * 256U + static_cast<std::uint8_t>(head[2]));
      if (head[3] == kData && head.back() == stream) return;
    }
  }
  static std::string field(const std::string& name, const std::string& value) {
    return std::string{0, static_cast<char>(name.size())} + name + static_cast<char>(value.size()) +
           value;
  }
  // Zeros after the end of the connection.
  std::string read(std::size_t size) const {
    std::string bytes(size, '\0');
    if (size > 0) recv(fd_, bytes.data(), size, MSG_WAITALL);
    return bytes;
  }
  void write_frame(Type type, const std::string& payload, char flags = 0, char stream = 0) const {
    const std::string frame =
        std::string{0, 0, static_cast<char>(payload.size()), type, flags, 0, 0, 0, stream} +
        payload;
    send(fd_, frame.data(), frame.size(), MSG_NOSIGNAL);
  }

  std::promise<int> connection_;
  std::unique_ptr<Acceptor> acceptor_;
  int fd_ = -1;
  std::jthread thread_;
};

Error error_of_put(const LeavingServer& server) {
  Client client = Client::connect({.endpoints = {server.endpoint()}}).value();
  return client.put("k", "v").error();
}

TEST(GoAway, AWriteThatTheServerDisownsWasNotCarriedOut) {
  const Error error = error_of_put(LeavingServer(kProbeStream));
  EXPECT_EQ(error.code, Errc::unavailable) << error.message;
}

TEST(GoAway, AWriteThatTheServerMayHaveTakenHasAnUnknownOutcome) {
  const Error error = error_of_put(LeavingServer(kPutStream));
  EXPECT_EQ(error.code, Errc::unknown_outcome) << error.message;
}

}  // namespace
}  // namespace conclave
