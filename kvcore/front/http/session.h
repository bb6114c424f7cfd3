#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "conclave/front/http/exchange.h"
#include "conclave/front/http/fields.h"

namespace conclave::front {

// The memory of an open request with this head, about: in the session, the call and the node. They
// keep copies of some header fields, such as the token.
inline std::size_t bytes_of_stream(const Fields& head) {
  return 3584 + 3 * head.size_bytes();
}

// The server side of HTTP on one connection: parses requests and serializes responses. Pure: it has
// no socket, thread or clock.
//
// Not thread-safe. Exchanges may answer at any time, also from inside the calls that the session
// makes.
//
//   if (!session.receive(bytes_from_the_client)) close();
//   session.write(bytes_for_the_client, 64 << 10);
//   if (session.is_over()) close();
class Session {
 public:
  // The connection, and what it serves.
  class Host {
   public:
    // Creates the exchange for a request whose head is complete. Never returns null. The session
    // keeps the exchange until on_close().
    virtual std::shared_ptr<Exchange> open(const Fields& head) = 0;
    // There is something to write. The session does not call it from inside receive(): after that
    // the host always calls write().
    virtual void output_is_due() = 0;
    virtual void on_ping() = 0;   // from the client; the session answers it
    virtual void on_reset() = 0;  // the client has cancelled a request
    virtual void on_pong() = 0;   // the answer to ping()

   protected:
    ~Host() = default;
  };

  Session() = default;
  virtual ~Session() = default;  // closes the exchanges that are left
  Session(const Session&) = delete;
  Session& operator=(const Session&) = delete;

  // Takes what the client has sent. False: the bytes break the protocol in such a way that the
  // session can take nothing more. For lesser errors, write() returns an answer for the client, and
  // is_over() is true afterwards.
  virtual bool receive(std::string_view bytes) = 0;
  // The session has too much input that is not processed yet. Read no more until output is due.
  virtual bool is_full() const = 0;

  // Whether the head of a request has arrived in part.
  virtual bool is_within_head() const = 0;

  // Tells the session that the client sends no more. True: the client may still read answers, and
  // is_over() becomes true after the last one. False: close the connection.
  virtual bool end_input() = 0;

  // Appends output to `out`, until that has about `bytes_max`.
  virtual void write(std::string& out, std::size_t bytes_max) = 0;

  // All answers are written and no request can follow: the connection can be closed.
  virtual bool is_over() const = 0;
  // Why the session has ended the connection, for the log; "" after an ordinary end. It is known
  // once receive() has returned false or is_over() is true.
  virtual std::string_view fault() const = 0;

  // The memory that the session holds for the client.
  struct Holdings {
    std::size_t retained_bytes = 0;  // open requests, and input that is not processed yet
    std::size_t unsent_bytes = 0;
  };
  virtual Holdings holdings() const = 0;
  // Counts the unsent bytes anew: others may have let go of those that they shared.
  virtual void recount() = 0;

  // Frees memory that an idle connection does not need. Call it when nothing was sent or received
  // for a while.
  virtual void rest() {}

  virtual void ping() = 0;
  // Asks the client to send new requests to another member. Those that still come are answered. A
  // client of HTTP/1.1 cannot be asked.
  virtual void send_away() {}
  // Takes no new requests. Those that have arrived are still answered.
  virtual void go_away() = 0;
  // Resets the streams that are answered but still open; see Exchange::stops_its_request().
  virtual void stop_answered() {}
  // Ends the session: sends the client the reason, and answers none of its requests.
  virtual void refuse(std::string_view why) = 0;

  virtual std::uint64_t answers() const = 0;  // counts parts of answers
};

}  // namespace conclave::front
