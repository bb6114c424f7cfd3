#include "conclave/front/http/http2_memory.h"

#include <cstdlib>

#include <sys/mman.h>
#include <unistd.h>

namespace conclave::front {
namespace {

constexpr std::size_t kLongestFrame = 16 << 10;

std::size_t system_page_bytes() {
  static const auto bytes = static_cast<std::size_t>(sysconf(_SC_PAGESIZE));
  return bytes;
}

}  // namespace

nghttp2_mem Http2Memory::functions() {
  return {this, [](std::size_t bytes, void*) { return std::malloc(bytes); }, &Http2Memory::free,
          [](std::size_t count, std::size_t bytes, void*) { return std::calloc(count, bytes); },
          &Http2Memory::resize};
}

// The first block that is longer than the longest frame is the session's buffer. It gets pages of
// its own, so that give_back() can return them.
void* Http2Memory::resize(void* block, std::size_t bytes, void* self) {
  auto& memory = *static_cast<Http2Memory*>(self);
  if (block != nullptr && block == memory.frames_) memory.frames_ = nullptr;
  if (block != nullptr || memory.frames_ != nullptr || bytes <= kLongestFrame) {
    return std::realloc(block, bytes);
  }
  const std::size_t page_bytes = system_page_bytes();
  memory.frames_bytes_ = (bytes + page_bytes - 1) / page_bytes * page_bytes;
  // Some builds of jemalloc replace free() but not aligned_alloc(), and crash on its blocks.
  if (::posix_memalign(&memory.frames_, page_bytes, memory.frames_bytes_) != 0) return nullptr;
  return memory.frames_;
}

void Http2Memory::free(void* block, void* self) {
  auto& memory = *static_cast<Http2Memory*>(self);
  if (block == memory.frames_) memory.frames_ = nullptr;
  std::free(block);
}

void Http2Memory::give_back() {
  // If the system refuses, the memory is merely kept.
  if (frames_ != nullptr) madvise(frames_, frames_bytes_, MADV_DONTNEED);
}

}  // namespace conclave::front
