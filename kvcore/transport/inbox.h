#pragma once

namespace conclave::transport {

// Where the packets of direct connections wait. The transport reads them on a thread of its own,
// unless the inbox is lent. A thread that waits for other sockets anyway then takes them itself,
// and no thread has to wake another for a packet.
//
// Thread-safe. It may outlive the links, and is empty then.
class Inbox {
 public:
  // Readable for as long as receive() has work.
  virtual int descriptor() const = 0;
  // Passes what has arrived to Events::received(), on this thread, and sends what a full socket had
  // left. Takes a few milliseconds at most.
  virtual void receive() = 0;
  // The transport looks into a lent inbox only twice a second. Does not block.
  virtual void set_lent(bool is_lent) = 0;

 protected:
  ~Inbox() = default;
};

}  // namespace conclave::transport
