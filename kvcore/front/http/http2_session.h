#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include <boost/intrusive/list.hpp>

#include "conclave/front/http/head_rules.h"
#include "conclave/front/http/http2_memory.h"
#include "conclave/front/http/idle_stream_filter.h"
#include "conclave/front/http/session.h"

namespace conclave::front {

// HTTP/2 (RFC 9113) on libnghttp2.
class Http2Session final : public Session, private Exchange::Carrier {
 public:
  struct Limits {
    std::uint32_t streams_max = UINT32_MAX;
    // The names and values of one request's header fields. If they are longer,
    // Fields::is_too_long() is true.
    std::size_t header_bytes_max = 16 << 10;
    // How many bytes of one request a client may send that are not consumed yet.
    std::int32_t stream_window_bytes = 256 << 10;
    // How many bytes may be on their way. This window opens again as soon as they arrive, so that a
    // request that waits, or ends early, holds up no other.
    std::int32_t connection_window_bytes = 16 << 20;
  };

  Http2Session(const Limits& limits, Host& host);
  ~Http2Session() override;

  bool receive(std::string_view bytes) override;
  bool is_full() const override { return false; }  // flow control holds the client back
  bool is_within_head() const override { return is_within_head_; }
  bool end_input() override { return false; }  // HTTP/2 needs both directions
  void write(std::string& out, std::size_t bytes_max) override;
  bool is_over() const override;
  std::string_view fault() const override { return fault_; }
  Holdings holdings() const override { return holdings_; }
  void recount() override;
  void rest() override;
  void ping() override;
  void send_away() override;
  void go_away() override;
  void stop_answered() override;
  void refuse(std::string_view why) override;
  std::uint64_t answers() const override { return answers_; }

 private:
  struct Callbacks;
  using StreamHook = boost::intrusive::member_hook<Exchange, boost::intrusive::list_member_hook<>,
                                                   &Exchange::stream_hook_>;

  void on_consumed(Exchange& exchange, std::size_t bytes) override;
  void on_answer(Exchange& exchange, std::span<const HeaderField> fields, bool has_body) override;
  void on_more(Exchange& exchange, std::size_t bytes) override;

  void open_stream(std::int32_t id);
  void remove(Exchange& exchange);

  const Limits limits_;
  Host& host_;
  Http2Memory memory_;
  nghttp2_session* session_ = nullptr;
  IdleStreamFilter filter_;
  Fields head_;
  HeadRules rules_;
  boost::intrusive::list<Exchange, StreamHook> streams_;
  std::size_t visits_ = 0;  // of streams by nghttp2, during receive()
  Holdings holdings_;
  std::uint64_t answers_ = 0;
  std::string fault_;
  bool is_receiving_ = false;
  bool is_within_head_ = false;
  bool is_refused_ = false;
  bool is_over_ = false;        // the refusal is written
  std::string* out_ = nullptr;  // during write()
  std::size_t out_bytes_max_ = 0;
};

}  // namespace conclave::front
