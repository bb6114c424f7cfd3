// Bytes that no client would send. Whatever comes, a session takes it or ends, and closes each
// request that it has opened.

#include <functional>

#include "conclave/base/random.h"
#include "conclave/front/http/http1_session.h"

#include "tests/unit/front/session_fixture.h"

namespace conclave::front {
namespace {

class BrokenBytesTest : public SessionTest {
 protected:
  // Changes, drops and doubles some of the bytes.
  static std::string broken(std::string bytes, Random& random) {
    for (std::uint64_t changes = 1 + random.below(6); changes > 0 && !bytes.empty(); --changes) {
      const std::size_t at = random.below(bytes.size());
      switch (random.below(4)) {
        case 0:
          bytes[at] = static_cast<char>(random.below(256));
          break;
        case 1:
          bytes.erase(at, random.below(20));
          break;
        case 2:
          bytes.insert(at, bytes.substr(at, random.below(40)));
          break;
        default:
          bytes[at] = static_cast<char>(bytes[at] ^ (1 << random.below(8)));
      }
    }
    return bytes;
  }

  void try_all(const std::string& whole,
               const std::function<std::unique_ptr<Session>()>& begin_session) {
    Random random(1);
    for (int round = 0; round < 20'000; ++round) {
      requests_.clear();
      std::unique_ptr<Session> session = begin_session();
      std::string_view rest;
      const std::string bytes = broken(whole, random);
      for (rest = bytes; !rest.empty() && !session->is_over();) {
        const std::size_t size = std::min(rest.size(), 1 + random.below(rest.size()));
        if (!session->receive(rest.substr(0, size))) break;
        rest.remove_prefix(size);
        for (const auto& request : requests_) {
          if (request->has_ended && !request->is_closed) {
            request->respond({{":status", "200"}});
            request->send("answer");
            request->finish({});
          }
        }
        std::string out;
        session->write(out, 1 << 20);
      }
      session.reset();
      for (const auto& request : requests_) ASSERT_TRUE(request->is_closed) << round;
    }
  }
};

TEST_F(BrokenBytesTest, OfHttp2) {
  const std::string bytes =
      std::string(kPreface) +
      concatenated({{settings, none, 0, std::string("\0\4", 2) + big_endian(70'000)},
                    {headers, none, 1, call_head().substr(0, 20)},
                    {continuation, end_headers, 1, call_head().substr(20)},
                    {data, none, 1, "body"},
                    {window_update, none, 0, big_endian(1000)},
                    {data, padded | end_stream, 1, std::string("\2two\0\0", 6)},
                    {headers, end_headers | end_stream, 3, call_head(literal("x", "y"))},
                    {ping, none, 0, "12345678"},
                    {rst_stream, none, 3, big_endian(8)}});
  try_all(bytes, [this] { return std::make_unique<Http2Session>(Http2Session::Limits(), *this); });
}

TEST_F(BrokenBytesTest, OfHttp1) {
  const std::string bytes =
      "POST /a HTTP/1.1\r\nHost: h\r\nContent-Length: 4\r\nExpect: 100-continue\r\n\r\nbody"
      "POST /b HTTP/1.1\r\nHost: h\r\nTransfer-Encoding: chunked\r\n\r\n3\r\nabc\r\n0\r\n\r\n"
      "GET /c HTTP/1.0\r\nConnection: keep-alive\r\n\r\n"
      "GET /d HTTP/1.1\r\nHost: h\r\n\r\n";
  try_all(bytes, [this] { return std::make_unique<Http1Session>(Http1Session::Limits(), *this); });
}

}  // namespace
}  // namespace conclave::front
