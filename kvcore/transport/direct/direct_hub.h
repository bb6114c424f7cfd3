#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <list>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <thread>

#include "conclave/base/os/unique_fd.h"
#include "conclave/transport/direct/direct_connection.h"
#include "conclave/transport/direct/opening.h"
#include "conclave/transport/inbox.h"

namespace conclave::transport {

// Manages all direct connections of a member. The hub's thread opens them, pings silent peers, and
// reads incoming packets unless the inbox is lent to another thread (see inbox.h). This class is
// thread-safe. Callbacks run on the hub's thread, and never after stop().
class DirectHub final : public Inbox {
 public:
  using PassOn = std::function<void(int connection)>;        // takes ownership of the descriptor
  using Dialled = std::function<void(DirectSocket socket)>;  // on failure, `socket` has no fd

  DirectHub(DirectConnection::KeepAlive keep_alive, std::chrono::milliseconds opening_timeout);
  ~DirectHub() { stop(); }
  DirectHub(const DirectHub&) = delete;
  DirectHub& operator=(const DirectHub&) = delete;

  // Stops the hub's thread, and drops half-open connections. Do not call this on the hub's thread.
  void stop();

  // Takes a connection that was accepted on the peer port. If it does not begin like a direct
  // connection, it is handed to `pass_on` with all its bytes unread.
  void answer(UniqueFd connection, PassOn pass_on);
  // Returns a new ticket, with which a peer can open a direct connection. If several connections
  // use the same ticket, the latest replaces the others.
  Ticket issue_ticket(bool has_tls);
  // Invalidates the ticket, and returns the connection that was accepted with it, if any.
  DirectSocket redeem(const Ticket& ticket);
  void dial(const SocketAddress& address, Ticket ticket, Dialled done);

  std::shared_ptr<DirectConnection> add(DirectSocket socket, DirectConnection::Settings settings);
  void close(DirectConnection& connection);

  int descriptor() const override { return epoll_->get(); }
  void receive() override;
  void set_lent(bool is_lent) override;

 private:
  using Clock = std::chrono::steady_clock;

  struct Attempt {
    Opening opening;
    Clock::time_point begun;
    PassOn pass_on{};  // exactly one of `pass_on` and `done` is set
    Dialled done{};
    bool is_ready = true;
  };
  struct Issued {
    Ticket ticket;
    DirectSocket accepted{};
  };

  void begin(Attempt attempt);
  void run();
  bool wait(std::list<Attempt>& attempts, Clock::time_point until);
  Clock::time_point deadline_of(const Attempt& attempt) const;
  bool proceed(Attempt& attempt);
  void accept(Opening& opening);
  std::optional<Ticket> find_ticket(const std::string& name);
  void check_liveness(std::chrono::milliseconds passed);

  const DirectConnection::KeepAlive keep_alive_;
  const std::chrono::milliseconds opening_timeout_;
  const std::shared_ptr<const UniqueFd> epoll_;
  const UniqueFd wake_;
  std::atomic<bool> is_lent_{false};

  std::mutex mutex_;  // guards all fields below
  bool stopping_ = false;
  std::list<Attempt> new_attempts_;
  std::map<std::string, Issued> issued_;  // keyed by the ticket's name
  std::map<std::uint64_t, std::shared_ptr<DirectConnection>> connections_;
  std::uint64_t last_number_ = 0;

  std::thread thread_;
};

}  // namespace conclave::transport
