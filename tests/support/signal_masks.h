#pragma once

#include <csignal>
#include <cstdint>
#include <filesystem>
#include <fstream>
#include <string>

#include <unistd.h>

namespace conclave::test {

// `thread` is its folder in /proc. A thread that has ended counts as blocking.
inline bool blocks_sigterm(const std::filesystem::path& thread) {
  std::ifstream status(thread / "status");
  for (std::string word; status >> word;) {
    std::uint64_t bits = 0;
    if (word == "SigBlk:" && status >> std::hex >> bits) return ((bits >> (SIGTERM - 1)) & 1) != 0;
  }
  return true;
}

inline int other_threads_that_take_sigterm() {
  int count = 0;
  for (const auto& thread : std::filesystem::directory_iterator("/proc/self/task")) {
    const bool is_this_one = thread.path().filename() == std::to_string(::gettid());
    if (!is_this_one && !blocks_sigterm(thread.path())) ++count;
  }
  return count;
}

}  // namespace conclave::test
