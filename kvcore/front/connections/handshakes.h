#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include <boost/intrusive/list.hpp>

#include "conclave/base/os/socket.h"
#include "conclave/front/connections/cut_log.h"
#include "conclave/front/connections/loop.h"
#include "conclave/front/pages/front_counts.h"
#include "conclave/tls/server_context.h"

namespace conclave::front {

// Makes the TLS handshakes of new connections, on a thread of its own: each takes about a
// millisecond of processor time, so a thousand clients that reconnect at once would otherwise delay
// heartbeats.
//
// Threads: begin() on any; start() and stop() one at a time.
class Handshakes {
 public:
  // All are called on the thread of the handshakes, and must not block.
  struct Outcomes {
    std::function<void(std::unique_ptr<Socket>)> on_connected;
    std::function<void(const std::string& why)> on_refused;  // may be empty
    std::function<void(Cut)> on_cut;
    // Gets the clients that do not begin with TLS. If it is empty, they are refused.
    std::function<void(std::unique_ptr<Socket>)> on_plain{};
    CutLog::Output on_too_slow{};  // gets a sentence for the log; may be empty
  };

  // A handshake that takes longer than `time_max` is dropped.
  Handshakes(std::unique_ptr<tls::ServerContext> context, Clock::duration time_max,
             Outcomes outcomes)
      : context_(std::move(context)), time_max_(time_max), outcomes_(std::move(outcomes)) {}
  ~Handshakes() { stop(); }
  Handshakes(const Handshakes&) = delete;
  Handshakes& operator=(const Handshakes&) = delete;

  void start();
  // Begins the handshake of a connection, and takes its descriptor.
  void begin(int fd);
  // Ends the thread. Drops the handshakes that are under way.
  void stop() { loop_.shutdown(); }

 private:
  class Handshake final : public Pollable,
                          public boost::intrusive::list_base_hook<
                              boost::intrusive::link_mode<boost::intrusive::auto_unlink>> {
   public:
    Handshake(Handshakes& all, int fd);
    ~Handshake() override;
    Handshake(const Handshake&) = delete;
    Handshake& operator=(const Handshake&) = delete;

    void on_ready(std::uint32_t events) override;
    void flush() override {}
    void end_if_overdue();

   private:
    void end();

    Handshakes& all_;
    int fd_;  // -1 once it is handed on
    tls::Ssl ssl_;
    const Time ends_;
    bool may_be_plain_ = all_.outcomes_.on_plain != nullptr;  // until the first byte has come
    bool is_over_ = false;
  };

  void look_after();
  void refuse(const std::string& why);

  const std::unique_ptr<tls::ServerContext> context_;
  const Clock::duration time_max_;
  const Outcomes outcomes_;
  CutLog cut_log_{outcomes_.on_too_slow};
  Time refused_at_{};  // when on_refused was last called
  boost::intrusive::list<Handshake, boost::intrusive::constant_time_size<false>> under_way_;
  Loop loop_;
};

}  // namespace conclave::front
