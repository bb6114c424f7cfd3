#pragma once

#include <cstddef>

#include <nghttp2/nghttp2.h>

namespace conclave::front {

// Allocates the memory of one nghttp2 session. From its first frame on, a session keeps a buffer
// for the longest possible frame. An idle session does not need it, and with thousands of watchers
// these buffers would be most of a server's memory.
class Http2Memory {
 public:
  Http2Memory() = default;
  Http2Memory(const Http2Memory&) = delete;
  Http2Memory& operator=(const Http2Memory&) = delete;

  // For nghttp2_session_server_new3(), which copies them. This object must outlive the session.
  nghttp2_mem functions();

  // Returns the pages of that buffer to the system until the session writes to them again. Do not
  // call it while a frame is being sent: the buffer's contents are lost.
  void give_back();

 private:
  static void* resize(void* block, std::size_t bytes, void* self);
  static void free(void* block, void* self);

  void* frames_ = nullptr;
  std::size_t frames_bytes_ = 0;
};

}  // namespace conclave::front
