#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <initializer_list>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include <boost/intrusive/list_hook.hpp>

#include "conclave/front/http/outgoing_body.h"

namespace conclave::front {

struct HeaderField {
  std::string_view name;  // in lower case; must live as long as the program
  std::string_view value;
};

// One HTTP request and its response, in any HTTP version. The carrier calls the on_…() functions.
// The derived class responds by calling the others at any time, even from inside on_…().
//
// Not thread-safe.
class Exchange {
 public:
  // Delivers requests and sends answers: an HTTP session, or a call that wraps another.
  class Carrier {
   public:
    virtual void on_consumed(Exchange& exchange, std::size_t bytes) = 0;
    // The head of the answer, or all of the answer if `has_body` is false.
    virtual void on_answer(Exchange& exchange, std::span<const HeaderField> fields,
                           bool has_body) = 0;
    // The body of the answer has grown by `bytes` of memory, or is complete.
    virtual void on_more(Exchange& exchange, std::size_t bytes) = 0;

   protected:
    ~Carrier() = default;
  };

  Exchange() = default;
  virtual ~Exchange() = default;
  Exchange(const Exchange&) = delete;
  Exchange& operator=(const Exchange&) = delete;

  virtual void on_begin() = 0;  // from now on the exchange may answer
  // Call consume() after processing these bytes, to reopen the client's flow-control window.
  virtual void on_body(std::string_view bytes) = 0;
  virtual void on_end() = 0;  // the request is complete
  // A client of HTTP/1.1 sends nothing more on its connection. It has most likely gone, but may
  // still read the answer.
  virtual void on_input_ended() {}
  // The carrier has written out everything that was given to send().
  virtual void on_drained() {}
  // The last call: all was sent, or the client or the connection is gone. The carrier no longer
  // uses the exchange, and the functions that answer do nothing.
  virtual void on_close() = 0;

 protected:
  // Counts the memory of the unsent answer anew; see OutgoingBody.
  virtual void recount() { body_.recount(); }

  // Whether an answer that ends before its request also resets the HTTP/2 stream.
  virtual bool stops_its_request() const { return true; }

  bool is_open() const { return carrier_ != nullptr; }
  void consume(std::size_t bytes) {
    if (is_open()) carrier_->on_consumed(*this, bytes);
  }

  // Begins the answer. Calls of send() and finish() have to follow.
  void respond(std::initializer_list<HeaderField> fields) {
    respond(std::span<const HeaderField>(fields.begin(), fields.end()));
  }
  void respond(std::span<const HeaderField> fields) {
    if (is_open()) carrier_->on_answer(*this, fields, true);
  }
  void send(std::string own, std::shared_ptr<const std::string> shared = nullptr);
  // Ends the response, once the body is sent, with up to two trailers.
  void finish(std::initializer_list<HeaderField> trailers);
  // Sends the whole answer, which has no body.
  void respond_and_finish(std::initializer_list<HeaderField> fields) {
    respond_and_finish(std::span<const HeaderField>(fields.begin(), fields.end()));
  }
  void respond_and_finish(std::span<const HeaderField> fields);

 private:
  friend class Http1Session;
  friend class Http2Session;
  friend class JsonCall;
  friend class TxnBatchCall;
  friend class TxnCarrier;
  friend class TxnStreamCall;

  struct Trailer {
    std::string_view name;
    std::string value;
  };

  // Ends the exchange for its carrier, and drops what was not sent.
  void detach() {
    carrier_ = nullptr;
    body_ = {};
    on_close();
  }

  Carrier* carrier_ = nullptr;  // null before on_begin() and from on_close() on
  bool is_finished_ = false;    // nothing will be added to body and trailers
  OutgoingBody body_;           // what the carrier has not taken yet
  std::array<Trailer, 2> trailers_;

  // Only an HTTP/2 session uses the rest.
  std::shared_ptr<Exchange> self_;  // keeps the exchange while its stream is open
  std::int32_t stream_ = 0;
  std::size_t stream_bytes_ = 0;                // see bytes_of_stream()
  std::optional<std::uint64_t> missing_bytes_;  // of the request's body, if its length is known
  bool is_complete_ = false;                    // the client has sent everything
  bool is_idle_ = false;                        // nothing to send at the moment
  boost::intrusive::list_member_hook<> stream_hook_;
};

}  // namespace conclave::front
