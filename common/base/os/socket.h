#pragma once

#include <cstddef>
#include <optional>
#include <span>
#include <string>
#include <string_view>

namespace conclave {

// A connected socket that never blocks. Not thread-safe.
class Socket {
 public:
  // Takes the descriptor, which has to be non-blocking.
  explicit Socket(int fd) : fd_(fd) {}
  virtual ~Socket();  // closes it
  Socket(const Socket&) = delete;
  Socket& operator=(const Socket&) = delete;

  int fd() const { return fd_; }

  struct Received {
    std::size_t bytes = 0;
    bool is_more = false;  // more may have arrived already
    bool is_end = false;   // the other end has closed the connection, or it is broken
  };
  // Reads the bytes that have arrived, as many as fit into `into`. Does not wait for more.
  virtual Received receive(std::span<char> into);

  // Returns how many of the bytes the system has taken: fewer than all if the other end does not
  // read, nullopt if the connection is broken.
  virtual std::optional<std::size_t> send(std::string_view bytes);

  // The common name in the peer's verified certificate; "" if there is none.
  virtual std::string certificate_name() const { return {}; }

  // Tells the other end that nothing more comes.
  virtual void finish();

 private:
  const int fd_;
};

}  // namespace conclave
