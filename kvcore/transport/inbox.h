#pragma once

namespace conclave::transport {

// Gives access to the incoming packets of direct connections. The transport normally reads them on
// its own thread. It can instead lend the inbox to a thread that polls other sockets anyway, which
// saves waking a thread for each packet.
//
// This class is thread-safe. It may outlive the links, and is then empty.
class Inbox {
 public:
  // Returns a file descriptor that is readable whenever receive() has work to do.
  virtual int descriptor() const = 0;
  // Passes the incoming packets to Events::received() on the calling thread, and sends output that
  // was waiting for a full socket. Takes a few milliseconds at most.
  virtual void receive() = 0;
  // While the inbox is lent, the transport's thread checks it only twice a second. Does not block.
  virtual void set_lent(bool is_lent) = 0;

 protected:
  ~Inbox() = default;
};

}  // namespace conclave::transport
