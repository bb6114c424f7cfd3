// A library for LD_PRELOAD that makes a member's disk hang. Syncs of the store wait while the file
// $HUNG_DISK.store exists, and all other syncs wait while $HUNG_DISK.log does.
#include <array>
#include <cstdlib>
#include <string>
#include <string_view>

#include <sys/syscall.h>
#include <unistd.h>

namespace {

int sync_after_hang(long call, int descriptor) {
  const char* const prefix = std::getenv("HUNG_DISK");  // NOLINT(concurrency-mt-unsafe)
  std::array<char, 4096> path{};
  const std::string link = "/proc/self/fd/" + std::to_string(descriptor);
  if (prefix != nullptr && readlink(link.c_str(), path.data(), path.size() - 1) > 0) {
    const bool is_store = std::string_view(path.data()).ends_with(".mdb");
    const std::string marker = std::string(prefix) + (is_store ? ".store" : ".log");
    while (access(marker.c_str(), F_OK) == 0) usleep(20'000);
  }
  return static_cast<int>(syscall(call, descriptor));
}

}  // namespace

// NOLINTBEGIN(readability-inconsistent-declaration-parameter-name): libc's names are reserved.
extern "C" int fdatasync(int descriptor) {
  return sync_after_hang(SYS_fdatasync, descriptor);
}

extern "C" int fsync(int descriptor) {
  return sync_after_hang(SYS_fsync, descriptor);
}
// NOLINTEND(readability-inconsistent-declaration-parameter-name)
