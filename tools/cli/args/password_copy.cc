#include "conclave/cli/args/password_copy.h"

#include <cstddef>
#include <cstdint>

#include <sys/random.h>
#include <sys/shm.h>

#include "conclave/base/text/base64.h"
#include "conclave/base/text/numbers.h"

namespace conclave::cli {
namespace {

// The copy is "PATH\0LENGTH\0PASSWORD", encrypted with a one-time pad. It is padded to a multiple
// of kCopyBlockBytes, because every user can see its size. The key is "SEGMENT:PAD".
constexpr std::size_t kCopyBlockBytes = 128;
constexpr std::size_t kCopyBytesMax = 4096;

// Maps a shared memory segment. Returns nullptr on failure.
char* attach_segment(int segment, int flags) {
  void* const memory = ::shmat(segment, nullptr, flags);
  return reinterpret_cast<std::intptr_t>(memory) == -1 ? nullptr : static_cast<char*>(memory);
}

}  // namespace

std::string share_password_copy(const std::string& path, const std::string& password) {
  std::string plain = path + '\0' + std::to_string(password.size()) + '\0' + password;
  plain.resize((plain.size() / kCopyBlockBytes + 1) * kCopyBlockBytes);
  if (plain.size() > kCopyBytesMax) return {};
  std::string pad(plain.size(), '\0');
  if (::getrandom(pad.data(), pad.size(), 0) != std::ssize(pad)) return {};
  const int segment = ::shmget(IPC_PRIVATE, plain.size(), IPC_CREAT | 0644);
  if (segment < 0) return {};
  char* const copy = attach_segment(segment, 0);
  // Mark the segment as removed now. Linux keeps it usable until the last process detaches it.
  ::shmctl(segment, IPC_RMID, nullptr);
  if (copy == nullptr) return {};
  for (std::size_t i = 0; i < plain.size(); ++i) copy[i] = static_cast<char>(plain[i] ^ pad[i]);
  return std::to_string(segment) + ":" + base64(pad);
}

std::optional<std::string> read_password_copy(std::string_view key, const std::string& path) {
  const std::size_t colon = key.find(':');
  if (colon == std::string_view::npos) return std::nullopt;
  const auto segment = parse_integer<int>(key.substr(0, colon));
  const auto pad = from_base64(key.substr(colon + 1));
  shmid_ds about{};
  if (!segment || !pad || ::shmctl(*segment, IPC_STAT, &about) != 0) return std::nullopt;
  char* const copy =
      about.shm_segsz == pad->size() ? attach_segment(*segment, SHM_RDONLY) : nullptr;
  if (copy == nullptr) return std::nullopt;
  std::string plain = *pad;
  for (std::size_t i = 0; i < plain.size(); ++i) plain[i] = static_cast<char>(plain[i] ^ copy[i]);
  ::shmdt(copy);
  if (!plain.starts_with(path + '\0')) return std::nullopt;
  plain.erase(0, path.size() + 1);
  const std::size_t end = plain.find('\0');
  const auto length = parse_integer<std::size_t>(std::string_view(plain).substr(0, end));
  if (!length || end == std::string::npos) return std::nullopt;
  return plain.substr(end + 1, *length);
}

}  // namespace conclave::cli
