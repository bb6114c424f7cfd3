#include "conclave/http/request_reader.h"

#include <string>

#include <gtest/gtest.h>

namespace conclave::http {
namespace {

// The requests in these bytes, and the status that refuses the rest.
std::string requests_in(std::string_view bytes, std::size_t bytes_at_once) {
  RequestReader reader(256, 64);
  std::string seen;
  for (std::size_t at = 0; at < bytes.size(); at += bytes_at_once) {
    reader.add(bytes.substr(at, bytes_at_once));
    for (auto step = reader.next(); step.index() != 0; step = reader.next()) {
      if (const auto* refused = std::get_if<RequestReader::Refused>(&step)) {
        return seen + std::to_string(refused->status);
      }
      const Request& request = std::get<RequestReader::Complete>(step).request;
      seen.append(request.method).append(" ").append(request.path);
      for (const auto& [name, value] : request.query) seen.append("|" + name).append("=" + value);
      seen.append(" ").append(request.body).append(";");
    }
  }
  return seen;
}

TEST(RequestReader, ReadsTheSameHoweverTheBytesAreCut) {
  const std::string post = "POST / HTTP/1.1\r\n";
  const std::string chunked = post + "Transfer-Encoding: chunked\r\n\r\n";
  const std::pair<std::string, std::string> cases[] = {
      {"GET /a%2Fb+c?x&&y=1+2%26&x=%0a HTTP/1.1\r\n\r\n", "GET /a/b+c|x=|y=1 2&|x=\n ;"},
      {"HEAD http://host:1/a? HTTP/1.0\r\n\r\n", "GET /a ;"},
      {post + "Content-Length: 2\r\n\r\nab\r\nGET /b HTTP/1.1\r\n\r\n", "POST / ab;GET /b ;"},
      {chunked + "1\r\na\r\n1\r\nb\r\n0\r\n\r\n", "POST / ab;"},
      {"GET /%2 HTTP/1.1\r\n\r\n", "400"},
      {"GET /?a=%-1 HTTP/1.1\r\n\r\n", "400"},
      {"GET a HTTP/1.1\r\n\r\n", "400"},
      {"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n", "400"},
      {"\x16\x03\x01", "400"},
      {post + "Content-Length: 1\r\nContent-Length: 2\r\n\r\nab", "400"},
      {post + "Content-Length: 1\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n", "400"},
      {post + "Transfer-Encoding: gzip\r\n\r\n", "501"},
      {"GET /" + std::string(300, 'a'), "431"},
      {post + "A: " + std::string(250, 'a') + "\r\n\r\n", "431"},
      {post + "A: " + std::string(150, 'a') + "\r\nB: " + std::string(150, 'b'), "431"},
      {post + "Content-Length: 65\r\n\r\n" + std::string(65, 'a'), "413"},
      {chunked + "41\r\n" + std::string(65, 'a'), "413"},
      {chunked + "1;" + std::string(500, 'a'), "413"},
  };
  for (const auto& [bytes, expected] : cases) {
    for (const std::size_t at_once : {1, 7, 4096}) {
      EXPECT_EQ(requests_in(bytes, at_once), expected) << at_once << " at once of " << bytes;
    }
  }
}

TEST(RequestReader, RefusesATrailerThatBeastCannotStore) {
  const std::string word(70'000, 'a');
  for (const std::string& trailer : {"Note: " + word, word + ": x"}) {
    EXPECT_EQ(requests_in("POST / HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n" + trailer +
                              "\r\n\r\n",
                          100'000),
              "431");
  }
}

TEST(RequestReader, TextInAHeaderStartsNoOtherHeader) {
  const std::string head = head_of({200, {{"A", "x\r\nB: y"}}}, {});
  EXPECT_TRUE(head.starts_with("HTTP/1.1 200 OK\r\nA: x  B: y\r\n")) << head;
}

}  // namespace
}  // namespace conclave::http
