#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include <boost/intrusive/list.hpp>

#include "conclave/base/os/socket.h"
#include "conclave/front/connections/cut_log.h"
#include "conclave/front/connections/liveness.h"
#include "conclave/front/connections/loop.h"
#include "conclave/front/connections/rate_limit.h"
#include "conclave/front/http/http1_session.h"
#include "conclave/front/http/http2_session.h"
#include "conclave/front/memory/admission.h"
#include "conclave/front/memory/evictions.h"
#include "conclave/front/pages/front_counts.h"

namespace conclave::front {

// The settings of one port, and the function that answers its requests. It must outlive the port's
// connections.
struct Service {
  Http1Session::Limits http1;
  Http2Session::Limits http2;
  Liveness::Limits liveness;
  Clock::duration head_time_max = std::chrono::seconds(10);  // to receive a request's head
  std::uint32_t resets_per_second = 1000;                    // a burst may be ten times as many
  // Creates the exchange that answers a request.
  std::function<std::shared_ptr<Exchange>(const Fields& head, const std::string& certificate_name,
                                          const std::shared_ptr<Client>& client)>
      open;
  // Whether the common name in a client's certificate is its user name.
  bool certificates_name_users = false;
  bool admits_network = false;          // other machines need no login
  std::uint64_t extra_connections = 0;  // by which this port may exceed the front's limit
};

// Connects a client's socket to its HTTP session. The loop owns the connection, which ends when the
// client or the session closes it.
class Connection final : public Pollable,
                         public boost::intrusive::list_base_hook<
                             boost::intrusive::link_mode<boost::intrusive::auto_unlink>>,
                         private Session::Host {
 public:
  Connection(Loop& loop, std::unique_ptr<Socket> socket, const Service& service,
             FrontCounts& counts, CutLog& log, std::shared_ptr<MemoryBudget> budget);
  ~Connection() override;
  Connection(const Connection&) = delete;
  Connection& operator=(const Connection&) = delete;

  void on_ready(std::uint32_t events) override;
  void flush() override;

  void demand_login() { client_->needs_login = true; }
  // Ends the connection if its client is gone or too slow. Call it twice a second.
  void look_after();
  // Asks the client to send new requests to another member; those that still come are served.
  void send_away();
  // Takes no new requests. The connection ends when its calls are answered.
  void go_away();
  void stop_answered();
  // Ends the connection at once, even if calls are open.
  void end();
  bool is_over() const { return is_over_; }

  ConnectionUsage usage() const { return {&client_->share.held(), slow_detector_.is_slow()}; }
  // Ends the connection because of the memory that it holds.
  void evict();
  // Counts its memory anew: the number of those who share a response with it may have changed.
  void recount();

 private:
  std::shared_ptr<Exchange> open(const Fields& head) override {
    return service_.open(head, certificate_name_, client_);
  }
  void output_is_due() override;
  void on_ping() override;
  void on_reset() override;
  void on_pong() override { liveness_.on_received(loop_.timers().now()); }

  void write_some();
  void count_holdings();
  void read_some();
  bool take(std::string_view bytes);
  bool send(std::string& bytes);
  void finish();
  void note_cut(Cut why, std::string_view explanation);
  void cut(Cut why, std::string_view explanation);
  bool is_head_overdue();
  void rest_if_idle();

  Loop& loop_;
  const std::unique_ptr<Socket> socket_;
  const Service& service_;
  const std::string certificate_name_;  // "" if certificates name no users
  FrontCounts& counts_;
  CutLog& log_;
  const std::shared_ptr<Client> client_;
  Charge retained_;
  Charge unsent_;
  SlowClientDetector slow_detector_;
  std::uint64_t written_in_turn_ = 0;  // the turn of the loop in which writes_ were made
  int writes_ = 0;
  bool is_http2_ = false;
  Liveness liveness_;
  RateLimit resets_;
  Time head_began_at_;                 // approximate; Time::max(): no head is being received
  std::string held_;                   // output that the socket has not taken yet
  bool is_reading_paused_ = false;     // reading is paused until output is sent
  bool is_sent_away_ = false;          // asked to use another member
  bool has_hung_up_ = false;           // the client hung up; unread input may remain
  Time input_ended_at_ = Time::max();  // when the client finished sending; it may still read
  bool is_to_be_flushed_ = false;
  Time finished_at_ = Time::max();  // when the server finished sending; the client has to close
  bool is_over_ = false;
  bool is_cut_noted_ = false;
  std::uint64_t bytes_ = 0;           // received and sent
  std::uint64_t bytes_before_ = 0;    // bytes_ at the last look_after()
  int idle_looks_ = 0;                // calls of look_after() without traffic
  std::string opening_;               // the first bytes, until they show the protocol
  std::unique_ptr<Session> session_;  // null until then, and after the end
};

}  // namespace conclave::front
