#include <algorithm>
#include <memory>
#include <string>
#include <vector>

#include "conclave/base/check.h"
#include "conclave/front/http/http1_session.h"
#include "conclave/front/http/http2_session.h"

#include "tests/unit/fuzz/parsers.h"

namespace conclave::fuzz {
namespace {

using front::Exchange;
using front::Fields;
using front::Session;

// Gives a request back to its client. A path of odd length is answered without a body, and so
// never waits for the client.
class Echo final : public Exchange {
 public:
  Echo(const Fields& head, bool is_hasty)
      : is_hasty_(is_hasty), path_(head.find(":path")), head_(head.find(":method")) {
    head_.append(" ").append(path_).append(" ").append(head.find(":authority")).append("\n");
  }

  bool must_be_over() const { return has_ended_ && is_short(); }
  bool is_closed() const { return is_closed_; }
  std::string text() const { return head_ + body_ + (has_ended_ ? "." : ""); }

 private:
  void on_begin() override {
    if (is_hasty_) answer();
  }
  void on_body(std::string_view bytes) override {
    CONCLAVE_CHECK(!has_ended_ && !is_closed_, "a body after the end");
    body_ += bytes;
    consume(bytes.size());
  }
  void on_end() override {
    CONCLAVE_CHECK(!has_ended_ && !is_closed_, "a second end");
    has_ended_ = true;
    if (!is_hasty_) answer();
  }
  void on_close() override {
    CONCLAVE_CHECK(!is_closed_, "closed twice");
    is_closed_ = true;
  }

  bool is_short() const { return path_.size() % 2 == 1; }
  void answer() {
    if (is_short()) return respond_and_finish({{":status", "204"}});
    respond({{":status", "200"}, {"content-type", "text/plain"}});
    send(body_);
    finish({{"trailer", path_.size() % 4 == 0 ? "x" : ""}});
  }

  const bool is_hasty_;
  const std::string path_;
  std::string head_;
  std::string body_;
  bool has_ended_ = false;
  bool is_closed_ = false;
};

struct Manner {
  std::size_t piece_bytes = SIZE_MAX;  // that come at a time
  bool is_hasty = false;               // answers before the request is complete
  bool is_read_on_the_way = false;     // else the client reads when it has sent everything
};

// A client that sends `bytes`, and what it gets.
class Conversation final : public Session::Host {
 public:
  explicit Conversation(Manner manner) : manner_(manner) {}

  template <class HttpSession>
  void run(std::string_view bytes) {
    HttpSession session(typename HttpSession::Limits(), *this);
    while (!bytes.empty() && !session.is_over() && is_understood) {
      const std::size_t size = std::min(manner_.piece_bytes, bytes.size());
      is_understood = session.receive(bytes.substr(0, size));
      bytes.remove_prefix(size);
      if (manner_.is_read_on_the_way) session.write(answers, SIZE_MAX);
    }
    session.write(answers, SIZE_MAX);
    for (const auto& request : requests_) {
      const bool is_over = request->is_closed() || session.is_over() || !is_understood;
      CONCLAVE_CHECK(is_over || !request->must_be_over(), "a request without an answer");
    }
  }

  std::string requests() const {
    std::string all;
    for (const auto& request : requests_) {
      CONCLAVE_CHECK(request->is_closed(), "a request outlives its connection");
      all += request->text() + "\n";
    }
    return all;
  }

  bool is_understood = true;
  std::string answers;

 private:
  std::shared_ptr<Exchange> open(const Fields& head) override {
    requests_.push_back(std::make_shared<Echo>(head, manner_.is_hasty));
    return requests_.back();
  }
  void output_is_due() override {}
  void on_ping() override {}
  void on_reset() override {}
  void on_pong() override {}

  const Manner manner_;
  std::vector<std::shared_ptr<Echo>> requests_;
};

// Without a refusal at their end: how early a fault is seen, and what it is called, may depend on
// the pieces.
std::string_view without_refusal(std::string_view answers) {
  return answers.substr(0, answers.find("HTTP/1.1 4"));
}

// Whether the client says that it wants no more. nghttp2 then takes what is left of the piece in
// which that comes, and nothing after it.
bool has_goaway(std::string_view frames) {
  constexpr std::size_t kHeadBytes = 9;
  constexpr char kGoaway = 7;
  while (frames.size() >= kHeadBytes) {
    if (frames[3] == kGoaway) return true;
    std::size_t size = 0;
    for (const char byte : frames.substr(0, 3)) size = size << 8 | static_cast<unsigned char>(byte);
    frames.remove_prefix(std::min(frames.size(), kHeadBytes + size));
  }
  return false;
}

template <class HttpSession>
void try_session(std::string_view bytes, bool has_one_meaning) {
  Conversation whole{Manner()};
  whole.run<HttpSession>(bytes);
  const std::string requests = whole.requests();
  constexpr std::size_t kLongestAnswer = 300;
  CONCLAVE_CHECK(whole.answers.size() <= kLongestAnswer * (bytes.size() + 1), "a long answer");

  Conversation pieces{{.piece_bytes = 1}};
  pieces.run<HttpSession>(bytes);
  // nghttp2 counts a CONTINUATION once for each piece in which it comes, up to a limit.
  if (has_one_meaning && whole.is_understood && pieces.is_understood) {
    CONCLAVE_CHECK(pieces.requests() == requests, "the requests depend on the pieces");
    CONCLAVE_CHECK(without_refusal(pieces.answers) == without_refusal(whole.answers),
                   "the answers depend on the pieces");
  }

  for (const bool is_hasty : {false, true}) {
    Conversation dialogue{{.piece_bytes = 7, .is_hasty = is_hasty, .is_read_on_the_way = true}};
    dialogue.run<HttpSession>(bytes);
    dialogue.requests();
  }
}

}  // namespace

void try_http1(std::string_view bytes) {
  try_session<front::Http1Session>(bytes, true);
}

void try_http2(std::string_view bytes) {
  try_session<front::Http2Session>("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + std::string(bytes),
                                   !has_goaway(bytes));
}

}  // namespace conclave::fuzz
