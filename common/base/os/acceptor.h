#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "conclave/base/os/unique_fd.h"
#include "conclave/base/result.h"
#include "conclave/base/text/url.h"

namespace conclave {

// Accepts connections on one address, for servers whose library stops listening for good as soon as
// accept() finds no free file descriptor (gRPC does).
//
// Caveats: when descriptors run out, connections wait in the system's queue; the acceptor looks ten
// times a second whether one is free again. Resolving a host name blocks. For a local socket,
// bind() replaces the file that a dead server has left, and stop() removes the acceptor's own file;
// connections to a local socket wait until start().
//
// Threads: call bind(), start() and stop() from one thread. The acceptor hands connections over on
// a thread of its own.
//
//   auto acceptor = Acceptor::bind(url);
//   if (!acceptor) return acceptor.error();
//   auto started = (*acceptor)->start([](int listener, int connection) { serve(connection); });
class Acceptor {
 public:
  // Receives a connection and has to close it; must not block. `listener` is the descriptor of the
  // listening socket, by which ports can be told apart.
  using Take = std::function<void(int listener, int connection)>;
  // Gets a sentence for the operator when connections have to wait for descriptors, and then once a
  // minute while that lasts. Must not block.
  using OnShortage = std::function<void(const std::string& text)>;

  // Binds the port; connections are refused until start(). The acceptor leaves
  // `reserved_descriptors` of the process's descriptors free for other uses, such as a port with a
  // smaller reserve. Under a limit of less than 320, the reserves shrink but keep their order.
  // Errors: Errc::io, naming the URL and the system's reason.
  static Result<std::unique_ptr<Acceptor>> bind(const Url& url, int reserved_descriptors = 0);
  ~Acceptor();
  Acceptor(const Acceptor&) = delete;
  Acceptor& operator=(const Acceptor&) = delete;

  // The address it listens on; where port 0 was asked for, with the port that the system chose.
  const Url& url() const { return url_; }

  // Errors: Errc::io, if another process listens on the port by now.
  Result<void> start(Take take, OnShortage on_shortage = {});
  // Closes the port; no connection is handed over afterwards. May be called more than once.
  void stop();

 private:
  Acceptor(Url url, int reserved_descriptors)
      : reserved_descriptors_(reserved_descriptors), url_(std::move(url)) {}

  Result<void> bind_all();
  Result<void> bind_local();
  Error failure(int why) const;
  void run(const Take& take, const OnShortage& on_shortage) const;
  bool has_room(int listener) const;
  bool accept_all(int listener, const Take& take) const;

  const int reserved_descriptors_;
  Url url_;
  std::vector<UniqueFd> listeners_;
  std::uint64_t socket_inode_ = 0;  // of the local socket's file
  UniqueFd stop_fd_;
  std::thread thread_;
};

}  // namespace conclave
