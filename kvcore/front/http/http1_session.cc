#include "conclave/front/http/http1_session.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <limits>
#include <utility>

#include <boost/beast/http/basic_parser.hpp>
#include <boost/beast/http/status.hpp>

#include "conclave/base/text/format.h"
#include "conclave/base/text/letter_case.h"
#include "conclave/base/text/numbers.h"

namespace conclave::front {
namespace {

namespace http = boost::beast::http;
using ErrorCode = boost::beast::error_code;

constexpr int kVersion11 = 11;

std::string_view view(boost::beast::string_view text) {
  return {text.data(), text.size()};
}

std::string status_line(int status) {
  return formatted("HTTP/1.1 {} {}\r\n", status,
                   view(http::obsolete_reason(static_cast<http::status>(status))));
}

// Requests may also name a whole URL.
std::string_view path_of(std::string_view target) {
  for (const std::string_view scheme : {"http://", "https://"}) {
    if (!target.starts_with(scheme)) continue;
    const std::size_t slash = target.find('/', scheme.size());
    return slash == std::string_view::npos ? "/" : target.substr(slash);
  }
  return target;
}

// Only rejects characters that no host name or address contains.
bool is_host(std::string_view value) {
  return value.find_first_of(" \t,/?#@") == std::string_view::npos;
}

}  // namespace

// Receives the parts of a request from Beast's parser.
class Http1Session::Parser final : public http::basic_parser<true> {
 public:
  explicit Parser(Http1Session& session)
      : session_(session), head_(session.limits_.header_bytes_max) {
    eager(true);
    header_limit(static_cast<std::uint32_t>(session.limits_.header_bytes_max));
    // The exchange limits the length of the body itself. (Beast treats "no limit" as zero.)
    body_limit(std::numeric_limits<std::uint64_t>::max());
  }

  const Fields& head() const { return head_; }
  int version() const { return version_; }

 private:
  void on_request_impl(http::verb, boost::beast::string_view method,
                       boost::beast::string_view target, int version, ErrorCode&) override {
    version_ = version;
    head_.add(":method", view(method));
    head_.add(":path", path_of(view(target)));
  }
  void on_response_impl(int, boost::beast::string_view, int, ErrorCode&) override {}
  void on_field_impl(http::field field, boost::beast::string_view name,
                     boost::beast::string_view value, ErrorCode& error) override {
    if (field == http::field::host) {
      if (std::exchange(has_host_, true) || !is_host(view(value))) error = http::error::bad_field;
      head_.add(":authority", view(value));
    } else {
      // Beast ignores transfer codings that it does not know, and then assumes that there is no
      // body. The body would be parsed as the next request.
      const bool is_coded = field == http::field::transfer_encoding;
      if (is_coded && (version_ != kVersion11 || lower_cased(view(value)) != "chunked")) {
        error = http::error::bad_transfer_encoding;
      }
      head_.add(lower_cased(view(name)), view(value));
    }
  }
  // Only a current Beast has this method, so it cannot be marked as an override.
#ifdef __clang__
#pragma clang diagnostic ignored "-Winconsistent-missing-override"
#endif
  void on_trailer_field_impl(http::field, boost::beast::string_view, boost::beast::string_view,
                             ErrorCode&) {}
  void on_header_impl(ErrorCode& error) override {
    if (version_ == kVersion11 && !has_host_) {
      error = http::error::bad_field;
    } else {
      session_.begin_request();
    }
  }
  void on_body_init_impl(const boost::optional<std::uint64_t>&, ErrorCode&) override {}
  std::size_t on_body_impl(boost::beast::string_view body, ErrorCode&) override {
    return take(body);
  }
  void on_chunk_header_impl(std::uint64_t, boost::beast::string_view, ErrorCode&) override {}
  std::size_t on_chunk_body_impl(std::uint64_t, boost::beast::string_view body,
                                 ErrorCode&) override {
    return take(body);
  }
  void on_finish_impl(ErrorCode&) override {}

  std::size_t take(boost::beast::string_view body) {
    session_.unconsumed_bytes_ += body.size();
    session_.exchange_->on_body(view(body));
    return body.size();
  }

  Http1Session& session_;
  Fields head_;
  int version_ = 0;
  bool has_host_ = false;
};

Http1Session::Http1Session(const Limits& limits, Host& host) : limits_(limits), host_(host) {}

Http1Session::~Http1Session() {
  close_exchange();
}

bool Http1Session::receive(std::string_view bytes) {
  if (is_last_) return true;  // no further request is served
  input_.erase(0, std::exchange(taken_, 0));
  input_.append(bytes);
  take_input();
  return true;
}

bool Http1Session::is_within_head() const {
  return parser_ != nullptr && !parser_->is_header_done();
}

bool Http1Session::end_input() {
  has_input_ended_ = true;
  if (exchange_ != nullptr) exchange_->on_input_ended();
  return !due_.empty() || (exchange_ != nullptr && parser_->is_done());
}

void Http1Session::take_input() {
  is_receiving_ = true;
  while (taken_ < input_.size() && !is_last_ && take_request()) {
  }
  is_receiving_ = false;
  constexpr std::size_t kKeptBytes = 16 << 10;
  if (input_.capacity() > kKeptBytes) rest();
}

// False if nothing more can be taken now.
bool Http1Session::take_request() {
  if (parser_ != nullptr && parser_->is_done()) return false;  // its answer comes first
  if (parser_ == nullptr) parser_ = std::make_unique<Parser>(*this);
  ErrorCode error;
  const std::size_t taken = parser_->put(
      boost::asio::const_buffer(input_.data() + taken_, input_.size() - taken_), error);
  taken_ += taken;
  const bool needs_more = error == http::error::need_more;
  // Beast limits the head, but would wait for the end of any chunk's first line, and of trailers.
  if (error == http::error::header_limit ||
      (needs_more && input_.size() - taken_ > limits_.header_bytes_max)) {
    refuse_with(431, "a head, the first line of a chunk, or trailers are longer than " +
                         std::to_string(limits_.header_bytes_max) + " bytes (--max-header-bytes)");
  } else if (error && !needs_more) {
    refuse_with(400, error.message());
  }
  if (error) return false;
  if (parser_->is_done()) exchange_->on_end();
  return taken > 0;
}

void Http1Session::begin_request() {
  if (parser_->version() == kVersion11 &&
      lower_cased(parser_->head().find("expect")) == "100-continue") {
    due_ += status_line(100) + "\r\n";
  }
  exchange_ = host_.open(parser_->head());
  exchange_->carrier_ = this;
  exchange_->on_begin();
  if (has_input_ended_) exchange_->on_input_ended();
}

void Http1Session::close_exchange() {
  const std::shared_ptr<Exchange> last = std::move(exchange_);
  if (last == nullptr) return;
  unconsumed_bytes_ = 0;
  last->detach();
}

void Http1Session::on_consumed(Exchange&, std::size_t bytes) {
  unconsumed_bytes_ -= bytes;
  if (!is_receiving_) host_.output_is_due();
}

void Http1Session::on_answer(Exchange& exchange, std::span<const HeaderField> fields, bool) {
  for (const HeaderField& field : fields) {
    if (field.name == ":status") {
      head_ = status_line(leading_integer<int>(field.value));
    } else {
      head_.append(field.name).append(": ").append(field.value).append("\r\n");
    }
  }
  on_more(exchange, 0);
}

void Http1Session::on_more(Exchange&, std::size_t) {
  ++answers_;
  if (!is_receiving_) host_.output_is_due();
}

void Http1Session::write(std::string& out, std::size_t bytes_max) {
  while (!is_over_) {
    out.append(std::exchange(due_, {}));
    if (out.size() >= bytes_max && exchange_ != nullptr && !is_begun_) return;
    if (exchange_ == nullptr) {
      is_over_ = is_last_ || has_input_ended_;
      return;
    }
    if (!is_begun_ && head_.empty()) return;
    if (!is_begun_) begin_answer(out);
    write_body(out, bytes_max);
    if (exchange_->body_.size() > 0 || !exchange_->is_finished_) return;
    end_answer(out);
    take_input();
  }
}

// An answer that is complete by now is sent with its length. Any other is sent in chunks; for
// clients with HTTP/1.0, which knows no chunks, it ends with the connection.
void Http1Session::begin_answer(std::string& out) {
  is_begun_ = true;
  const bool is_complete = exchange_->is_finished_ && exchange_->trailers_[0].name.empty();
  is_chunked_ = !is_complete && parser_->version() == kVersion11;
  if (!parser_->keep_alive() || (!is_complete && !is_chunked_)) is_last_ = true;
  if (exchange_->is_finished_ && !parser_->is_done()) is_last_ = true;
  out.append(std::exchange(head_, {}));
  if (is_complete) {
    // The response to HEAD has no body, and its length would have to be that of the body of GET.
    if (parser_->head().find(":method") != "HEAD") {
      out.append("content-length: ").append(std::to_string(exchange_->body_.size())).append("\r\n");
    }
  } else if (is_chunked_) {
    out.append("transfer-encoding: chunked\r\n");
  }
  if (is_last_) {
    out.append("connection: close\r\n");
  } else if (parser_->version() != kVersion11) {
    out.append("connection: keep-alive\r\n");
  }
  out.append("\r\n");
}

void Http1Session::write_body(std::string& out, std::size_t bytes_max) {
  while (exchange_->body_.size() > 0 && out.size() < bytes_max) {
    const std::size_t size = std::min(exchange_->body_.size(), bytes_max - out.size());
    if (is_chunked_) {
      std::array<char, 16> digits;
      const char* end = std::to_chars(digits.begin(), digits.end(), size, 16).ptr;
      out.append(std::string_view(digits.begin(), end)).append("\r\n");
    }
    exchange_->body_.take(size, out);
    if (is_chunked_) out.append("\r\n");
    if (exchange_->body_.size() == 0) exchange_->on_drained();
  }
}

void Http1Session::end_answer(std::string& out) {
  if (is_chunked_) {
    out.append("0\r\n");
    for (const auto& trailer : exchange_->trailers_) {
      if (trailer.name.empty()) continue;
      out.append(trailer.name).append(": ").append(trailer.value).append("\r\n");
    }
    out.append("\r\n");
  }
  if (!parser_->is_done()) is_last_ = true;  // the rest of it would be parsed as a request
  is_over_ = is_last_;
  is_begun_ = false;
  close_exchange();
  parser_.reset();
}

Session::Holdings Http1Session::holdings() const {
  const std::size_t ahead = taken_ < input_.size() ? input_.size() : 0;
  if (exchange_ == nullptr) return {ahead, 0};
  return {ahead + bytes_of_stream(parser_->head()), exchange_->body_.held_bytes()};
}

void Http1Session::recount() {
  if (exchange_ != nullptr) exchange_->recount();
}

void Http1Session::rest() {
  if (taken_ < input_.size()) return;
  std::string().swap(input_);
  taken_ = 0;
}

void Http1Session::ping() {
  if (exchange_ != nullptr) host_.on_pong();
}

void Http1Session::go_away() {
  is_last_ = true;
  host_.output_is_due();
}

void Http1Session::refuse(std::string_view why) {
  refuse_with(503, why);
  host_.output_is_due();
}

void Http1Session::refuse_with(int status, std::string_view why) {
  fault_ = formatted("HTTP/1.1 status {}: {}", status, why);
  // An answer that has begun cannot become another one; the connection just ends.
  if (!is_begun_) {
    due_ += status_line(status) + "content-type: text/plain; charset=utf-8\r\ncontent-length: " +
            std::to_string(why.size()) + "\r\nconnection: close\r\n\r\n" + std::string(why);
  }
  close_exchange();
  is_last_ = true;
}

}  // namespace conclave::front
