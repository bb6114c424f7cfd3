#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "conclave/front/http/session.h"

namespace conclave::front {

// HTTP/1.1 and 1.0 (RFC 9112) on Boost.Beast's parser. Handles one request at a time: requests that
// a client sends early wait until the previous answer is written.
class Http1Session final : public Session, private Exchange::Carrier {
 public:
  struct Limits {
    std::size_t header_bytes_max = 16 << 10;
    // How many bytes may wait to be processed before reading pauses.
    std::size_t ahead_bytes_max = 256 << 10;
  };

  Http1Session(const Limits& limits, Host& host);
  ~Http1Session() override;

  bool receive(std::string_view bytes) override;
  bool is_full() const override {
    return input_.size() - taken_ + unconsumed_bytes_ > limits_.ahead_bytes_max;
  }
  bool is_within_head() const override;
  // Tools such as nc close their side after the request, and then read the answer.
  bool end_input() override;
  void write(std::string& out, std::size_t bytes_max) override;
  bool is_over() const override { return is_over_; }
  std::string_view fault() const override { return fault_; }
  Holdings holdings() const override;
  void recount() override;
  void rest() override;
  // HTTP/1 has no pings. A client that waits for an answer counts as alive.
  void ping() override;
  void go_away() override;
  void refuse(std::string_view why) override;
  std::uint64_t answers() const override { return answers_; }

 private:
  class Parser;

  void on_consumed(Exchange& exchange, std::size_t bytes) override;
  void on_answer(Exchange& exchange, std::span<const HeaderField> fields, bool has_body) override;
  void on_more(Exchange& exchange, std::size_t bytes) override;

  void take_input();
  bool take_request();
  void begin_request();
  void close_exchange();

  void refuse_with(int status, std::string_view why);
  void begin_answer(std::string& out);
  void write_body(std::string& out, std::size_t bytes_max);
  void end_answer(std::string& out);

  const Limits limits_;
  Host& host_;
  std::string input_;
  std::size_t taken_ = 0;               // bytes of input_ that the parser has taken
  std::unique_ptr<Parser> parser_;      // of the request that is being received or answered
  std::shared_ptr<Exchange> exchange_;  // from the end of the request's head to its answer's
  std::size_t unconsumed_bytes_ = 0;    // of the request's body

  std::string due_;          // written before everything else
  std::string head_;         // of the answer, without the fields that delimit it
  bool is_begun_ = false;    // the head is written
  bool is_chunked_ = false;  // the answer is sent in chunks
  bool is_last_ = false;     // the connection ends after this answer
  bool has_input_ended_ = false;
  bool is_over_ = false;
  bool is_receiving_ = false;
  std::uint64_t answers_ = 0;
  std::string fault_;
};

}  // namespace conclave::front
