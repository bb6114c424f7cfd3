#include "conclave/front/http/http2_session.h"

#include <algorithm>
#include <utility>

#include <nghttp2/nghttp2.h>

#include "conclave/base/check.h"

namespace conclave::front {
namespace {

// The most CONTINUATION frames for one head. nghttp2 counts a frame that arrives in pieces several
// times.
constexpr std::size_t kContinuationsMax = 32;
// nghttp2 may visit every open stream for one short frame. This many visits take some milliseconds.
constexpr std::size_t kVisitsPerReadMax = 250'000;
// Streams that depend on each other make a tree, which nghttp2 climbs for every frame that it
// sends. Only browsers build one, of a few hundred streams.
constexpr std::size_t kDependentStreamsMax = 1000;
// What is checked of each field once a head is too long, and will be refused anyway: one byte on
// the wire can repeat a field of 4 KiB.
constexpr std::size_t kCheckedFieldBytes = 32;

std::string_view view(const std::uint8_t* bytes, std::size_t size) {
  return {reinterpret_cast<const char*>(bytes), size};
}

nghttp2_nv to_nghttp2(const HeaderField& field) {
  // nghttp2 takes pointers to mutable bytes and does not change them.
  const auto bytes = [](std::string_view text) {
    return const_cast<std::uint8_t*>(reinterpret_cast<const std::uint8_t*>(text.data()));
  };
  return {bytes(field.name), bytes(field.value), field.name.size(), field.value.size(),
          NGHTTP2_NV_FLAG_NO_COPY_NAME};
}

bool ends_stream(const nghttp2_frame& frame) {
  return (frame.hd.flags & NGHTTP2_FLAG_END_STREAM) != 0 &&
         (frame.hd.type == NGHTTP2_HEADERS || frame.hd.type == NGHTTP2_DATA);
}

bool begins_request(const nghttp2_frame& frame) {
  return frame.hd.type == NGHTTP2_HEADERS && frame.headers.cat == NGHTTP2_HCAT_REQUEST;
}

bool names_dependency(const nghttp2_frame& frame) {
  if (frame.hd.type == NGHTTP2_PRIORITY) return true;
  return frame.hd.type == NGHTTP2_HEADERS && (frame.hd.flags & NGHTTP2_FLAG_PRIORITY) != 0 &&
         (frame.headers.pri_spec.stream_id != 0 || frame.headers.pri_spec.exclusive != 0);
}

// Returns "" for a GOAWAY without an error.
std::string fault_in(const nghttp2_goaway& goaway) {
  if (goaway.error_code == NGHTTP2_NO_ERROR) return {};
  std::string text = std::string("HTTP/2 ") + nghttp2_http2_strerror(goaway.error_code);
  if (goaway.opaque_data_len == 0) return text;
  return text.append(": ").append(view(goaway.opaque_data, goaway.opaque_data_len));
}

}  // namespace

// The functions that nghttp2 calls. The user data of its session is the Http2Session, that of a
// stream is the Exchange.
struct Http2Session::Callbacks {
  static Http2Session& self(void* user) { return *static_cast<Http2Session*>(user); }
  static Exchange* exchange_of(nghttp2_session* session, std::int32_t id) {
    return static_cast<Exchange*>(nghttp2_session_get_stream_user_data(session, id));
  }

  // Ends a request that violates the protocol.
  static int reset(nghttp2_session* session, std::int32_t id) {
    nghttp2_submit_rst_stream(session, NGHTTP2_FLAG_NONE, id, NGHTTP2_PROTOCOL_ERROR);
    return 0;
  }

  static int on_begin_headers(nghttp2_session*, const nghttp2_frame* frame, void* user) {
    self(user).is_within_head_ = true;
    if (begins_request(*frame)) {
      self(user).head_.clear();
      self(user).rules_ = {};
    }
    return 0;
  }

  static int on_header(nghttp2_session*, const nghttp2_frame* frame, const std::uint8_t* name,
                       std::size_t name_size, const std::uint8_t* value, std::size_t value_size,
                       std::uint8_t, void* user) {
    if (!begins_request(*frame)) return 0;
    Fields& head = self(user).head_;
    // A field without a name breaks the rules, and would take memory that no limit counts.
    if (name_size > 0) head.add(view(name, name_size), view(value, value_size));
    if (head.is_too_long()) {
      name_size = std::min(name_size, kCheckedFieldBytes);
      value_size = std::min(value_size, kCheckedFieldBytes);
    }
    self(user).rules_.add(view(name, name_size), view(value, value_size));
    return 0;
  }

  // Counts the work for a frame that concerns all streams. Returns why it is too much, or "".
  static std::string_view count_visits(Http2Session& session, const nghttp2_frame& frame) {
    const bool is_dependent = names_dependency(frame);
    if (!is_dependent && frame.hd.type != NGHTTP2_SETTINGS) return {};
    if (is_dependent && session.streams_.size() > kDependentStreamsMax) {
      return "priorities among more than 1000 streams";
    }
    // The first such frame of a read passes, however many streams there are.
    const bool is_too_much = session.visits_ > kVisitsPerReadMax;
    session.visits_ += session.streams_.size();
    return is_too_much ? "too many settings or priorities at once for so many streams" : "";
  }

  static int on_frame(nghttp2_session* session, const nghttp2_frame* frame, void* user) {
    if (const std::string_view why = count_visits(self(user), *frame); !why.empty()) {
      self(user).refuse(why);
      // Makes nghttp2 pass over the rest of what it was given.
      nghttp2_session_terminate_session(session, NGHTTP2_ENHANCE_YOUR_CALM);
    }
    if (self(user).is_refused_) return 0;
    if (frame->hd.type == NGHTTP2_PING) {
      Host& host = self(user).host_;
      (frame->hd.flags & NGHTTP2_FLAG_ACK) != 0 ? host.on_pong() : host.on_ping();
      return 0;
    }
    if (frame->hd.type == NGHTTP2_RST_STREAM) self(user).host_.on_reset();
    if (frame->hd.type == NGHTTP2_HEADERS) self(user).is_within_head_ = false;
    if (begins_request(*frame)) self(user).open_stream(frame->hd.stream_id);
    Exchange* exchange = exchange_of(session, frame->hd.stream_id);
    if (exchange == nullptr) return 0;
    if (ends_stream(*frame)) {
      if (exchange->missing_bytes_.value_or(0) != 0) return reset(session, frame->hd.stream_id);
      exchange->is_complete_ = true;
      exchange->on_end();
    } else if (frame->hd.type == NGHTTP2_HEADERS && !begins_request(*frame)) {
      return reset(session, frame->hd.stream_id);  // trailers that do not end the request
    }
    return 0;
  }

  // If an answer ends before its request does, tells the client to send no more of the request.
  static int on_frame_sent(nghttp2_session* session, const nghttp2_frame* frame, void* user) {
    if (frame->hd.type == NGHTTP2_GOAWAY) {
      self(user).is_over_ = self(user).is_refused_;
      if (self(user).fault_.empty()) self(user).fault_ = fault_in(frame->goaway);
    }
    if (!ends_stream(*frame)) return 0;
    const Exchange* exchange = exchange_of(session, frame->hd.stream_id);
    if (exchange != nullptr && !exchange->is_complete_ && exchange->stops_its_request()) {
      nghttp2_submit_rst_stream(session, NGHTTP2_FLAG_NONE, frame->hd.stream_id, NGHTTP2_NO_ERROR);
    }
    return 0;
  }

  static int on_data(nghttp2_session* session, std::uint8_t, std::int32_t id,
                     const std::uint8_t* data, std::size_t size, void*) {
    Exchange* exchange = exchange_of(session, id);
    nghttp2_session_consume_connection(session, size);
    if (exchange == nullptr) return 0;
    if (exchange->missing_bytes_) *exchange->missing_bytes_ -= size;
    exchange->on_body(view(data, size));
    return 0;
  }

  static int on_close(nghttp2_session* session, std::int32_t id, std::uint32_t, void* user) {
    Exchange* exchange = exchange_of(session, id);
    if (exchange != nullptr) self(user).remove(*exchange);
    return 0;
  }

  // Returns how much of the body goes into the next frame. send_data() then moves these bytes.
  static ssize_t read_body(nghttp2_session* session, std::int32_t id, std::uint8_t*,
                           std::size_t room, std::uint32_t* flags, nghttp2_data_source* source,
                           void*) {
    auto* exchange = static_cast<Exchange*>(source->ptr);
    const std::size_t size = std::min(room, exchange->body_.size());
    if (size == 0 && !exchange->is_finished_) {
      exchange->is_idle_ = true;
      return NGHTTP2_ERR_DEFERRED;
    }
    *flags |= NGHTTP2_DATA_FLAG_NO_COPY;
    if (size == exchange->body_.size() && exchange->is_finished_) {
      *flags |= NGHTTP2_DATA_FLAG_EOF;
      if (submit_trailers(session, id, *exchange)) *flags |= NGHTTP2_DATA_FLAG_NO_END_STREAM;
    }
    return static_cast<ssize_t>(size);
  }

  static bool submit_trailers(nghttp2_session* session, std::int32_t id, const Exchange& exchange) {
    std::array<nghttp2_nv, 2> fields;
    std::size_t size = 0;
    for (const Exchange::Trailer& trailer : exchange.trailers_) {
      if (!trailer.name.empty()) fields[size++] = to_nghttp2({trailer.name, trailer.value});
    }
    return size > 0 && nghttp2_submit_trailer(session, id, fields.data(), size) == 0;
  }

  static int send_data(nghttp2_session*, nghttp2_frame*, const std::uint8_t* frame_head,
                       std::size_t size, nghttp2_data_source* source, void* user) {
    Http2Session& session = self(user);
    if (session.out_->size() >= session.out_bytes_max_) return NGHTTP2_ERR_WOULDBLOCK;
    auto* exchange = static_cast<Exchange*>(source->ptr);
    session.out_->append(view(frame_head, kHttp2HeadBytes));
    session.holdings_.unsent_bytes -= exchange->body_.held_bytes();
    exchange->body_.take(size, *session.out_);
    session.holdings_.unsent_bytes += exchange->body_.held_bytes();
    // Each part of a long answer counts, so that the client may ping in between: Go's client pings
    // again and again while it reads one, to measure the connection.
    ++session.answers_;
    if (size > 0 && exchange->body_.size() == 0) exchange->on_drained();
    return 0;
  }

  static const nghttp2_session_callbacks* all() {
    static const nghttp2_session_callbacks* const made = [] {
      nghttp2_session_callbacks* callbacks = nullptr;
      CONCLAVE_CHECK(nghttp2_session_callbacks_new(&callbacks) == 0, "out of memory");
      nghttp2_session_callbacks_set_on_begin_headers_callback(callbacks, on_begin_headers);
      nghttp2_session_callbacks_set_on_header_callback(callbacks, on_header);
      nghttp2_session_callbacks_set_on_frame_recv_callback(callbacks, on_frame);
      nghttp2_session_callbacks_set_on_frame_send_callback(callbacks, on_frame_sent);
      nghttp2_session_callbacks_set_on_data_chunk_recv_callback(callbacks, on_data);
      nghttp2_session_callbacks_set_on_stream_close_callback(callbacks, on_close);
      nghttp2_session_callbacks_set_send_data_callback(callbacks, send_data);
      return callbacks;
    }();
    return made;
  }
};

Http2Session::Http2Session(const Limits& limits, Host& host)
    : limits_(limits), host_(host), head_(limits.header_bytes_max) {
  nghttp2_option* options = nullptr;
  CONCLAVE_CHECK(nghttp2_option_new(&options) == 0, "out of memory");
  nghttp2_option_set_no_auto_window_update(options, 1);
  nghttp2_option_set_no_closed_streams(options, 1);
  nghttp2_option_set_no_http_messaging(options, 1);  // HeadRules checks the requests
  nghttp2_option_set_max_continuations(options, kContinuationsMax);
  // The host limits resets, by its own clock.
  constexpr std::uint64_t kAny = std::uint64_t{1} << 40;
  nghttp2_option_set_stream_reset_rate_limit(options, kAny, kAny);
  nghttp2_mem memory = memory_.functions();
  const int made = nghttp2_session_server_new3(&session_, Callbacks::all(), this, options, &memory);
  nghttp2_option_del(options);
  CONCLAVE_CHECK(made == 0, "no HTTP/2 session can be made");
  const nghttp2_settings_entry settings[] = {
      {NGHTTP2_SETTINGS_MAX_CONCURRENT_STREAMS, limits.streams_max},
      {NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE,
       static_cast<std::uint32_t>(limits.stream_window_bytes)},
      {NGHTTP2_SETTINGS_MAX_HEADER_LIST_SIZE, static_cast<std::uint32_t>(limits.header_bytes_max)}};
  nghttp2_submit_settings(session_, NGHTTP2_FLAG_NONE, settings, std::size(settings));
  nghttp2_session_set_local_window_size(session_, NGHTTP2_FLAG_NONE, 0,
                                        limits.connection_window_bytes);
}

Http2Session::~Http2Session() {
  while (!streams_.empty()) remove(streams_.front());
  nghttp2_session_del(session_);
}

bool Http2Session::receive(std::string_view bytes) {
  is_receiving_ = true;
  visits_ = 0;
  ssize_t taken = 0;
  while (!bytes.empty() && taken >= 0) {
    const IdleStreamFilter::Step step = filter_.take(bytes);
    if (!step.passed.empty()) {
      taken = nghttp2_session_mem_recv(
          session_, reinterpret_cast<const std::uint8_t*>(step.passed.data()), step.passed.size());
    }
    // A dropped reset counts against the host's limit like any other.
    if (step.has_dropped_reset && !is_refused_) host_.on_reset();
  }
  is_receiving_ = false;
  if (taken < 0) fault_ = std::string("HTTP/2: ") + nghttp2_strerror(static_cast<int>(taken));
  return taken >= 0;
}

void Http2Session::write(std::string& out, std::size_t bytes_max) {
  out_ = &out;
  out_bytes_max_ = bytes_max;
  while (out.size() < bytes_max) {
    const std::uint8_t* bytes = nullptr;
    const ssize_t size = nghttp2_session_mem_send(session_, &bytes);
    if (size <= 0) break;
    out.append(view(bytes, static_cast<std::size_t>(size)));
  }
  out_ = nullptr;
}

bool Http2Session::is_over() const {
  return is_over_ ||
         (nghttp2_session_want_write(session_) == 0 && nghttp2_session_want_read(session_) == 0);
}

void Http2Session::recount() {
  if (std::exchange(holdings_.unsent_bytes, 0) == 0) return;
  for (Exchange& exchange : streams_) {
    exchange.recount();
    holdings_.unsent_bytes += exchange.body_.held_bytes();
  }
}

void Http2Session::rest() {
  if (nghttp2_session_want_write(session_) == 0) memory_.give_back();
  if (!is_within_head_) head_.release();
}

void Http2Session::ping() {
  nghttp2_submit_ping(session_, NGHTTP2_FLAG_NONE, nullptr);
  host_.output_is_due();
}

void Http2Session::send_away() {
  nghttp2_submit_shutdown_notice(session_);
  host_.output_is_due();
}

void Http2Session::go_away() {
  nghttp2_submit_goaway(session_, NGHTTP2_FLAG_NONE,
                        nghttp2_session_get_last_proc_stream_id(session_), NGHTTP2_NO_ERROR,
                        nullptr, 0);
  host_.output_is_due();
}

void Http2Session::stop_answered() {
  for (const Exchange& exchange : streams_) {
    if (nghttp2_session_get_stream_local_close(session_, exchange.stream_) == 1) {
      nghttp2_submit_rst_stream(session_, NGHTTP2_FLAG_NONE, exchange.stream_, NGHTTP2_NO_ERROR);
    }
  }
}

void Http2Session::refuse(std::string_view why) {
  is_refused_ = true;
  nghttp2_submit_goaway(
      session_, NGHTTP2_FLAG_NONE, nghttp2_session_get_last_proc_stream_id(session_),
      NGHTTP2_ENHANCE_YOUR_CALM, reinterpret_cast<const std::uint8_t*>(why.data()), why.size());
  host_.output_is_due();
}

void Http2Session::open_stream(std::int32_t id) {
  if (!rules_.is_kept()) {
    Callbacks::reset(session_, id);
    return;
  }
  std::shared_ptr<Exchange> opened = host_.open(head_);
  Exchange* exchange = opened.get();
  exchange->self_ = std::move(opened);
  exchange->carrier_ = this;
  exchange->stream_ = id;
  exchange->stream_bytes_ = bytes_of_stream(head_);
  holdings_.retained_bytes += exchange->stream_bytes_;
  exchange->missing_bytes_ = rules_.content_length();
  streams_.push_front(*exchange);
  nghttp2_session_set_stream_user_data(session_, id, exchange);
  exchange->on_begin();
}

void Http2Session::remove(Exchange& exchange) {
  streams_.erase(streams_.iterator_to(exchange));
  const std::shared_ptr<Exchange> last = std::move(exchange.self_);
  holdings_.retained_bytes -= exchange.stream_bytes_;
  holdings_.unsent_bytes -= exchange.body_.held_bytes();
  exchange.detach();
}

void Http2Session::on_answer(Exchange& exchange, std::span<const HeaderField> fields,
                             bool has_body) {
  std::array<nghttp2_nv, 8> list;
  CONCLAVE_CHECK(fields.size() <= list.size(), "an answer with too many header fields");
  std::transform(fields.begin(), fields.end(), list.begin(), to_nghttp2);
  nghttp2_data_provider body{};
  body.source.ptr = &exchange;
  body.read_callback = Callbacks::read_body;
  nghttp2_submit_response(session_, exchange.stream_, list.data(), fields.size(),
                          has_body ? &body : nullptr);
  on_more(exchange, 0);
}

void Http2Session::on_consumed(Exchange& exchange, std::size_t bytes) {
  nghttp2_session_consume_stream(session_, exchange.stream_, bytes);
  if (!is_receiving_) host_.output_is_due();
}

void Http2Session::on_more(Exchange& exchange, std::size_t bytes) {
  holdings_.unsent_bytes += bytes;
  if (std::exchange(exchange.is_idle_, false)) {
    nghttp2_session_resume_data(session_, exchange.stream_);
  }
  if (!is_receiving_) host_.output_is_due();
}

}  // namespace conclave::front
