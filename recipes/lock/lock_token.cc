#include "conclave/lock/lock_token.h"

#include <charconv>
#include <cstdint>

#include "conclave/session/turn/turn_key.h"

namespace conclave::locks {
namespace {

// Takes a number from the front of `text`, and the "-" after it unless it is the last.
template <class Number>
bool take_token_part(std::string_view& text, int base, bool last, Number& number) {
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number, base);
  if (error != std::errc{}) return false;
  text.remove_prefix(static_cast<std::size_t>(end - text.data()));
  if (last) return text.empty();
  if (!text.starts_with('-')) return false;
  text.remove_prefix(1);
  return true;
}

}  // namespace

std::string token_of(const Guard& held) {
  const std::string own = held.key().substr(held.key().rfind('/') + 1);
  return std::to_string(held.fence().revision) + "-" + own.substr(0, own.find('+')) +
         own.substr(own.rfind('-'));
}

Result<Guard> guard_of_token(std::string_view name, std::string_view token) {
  if (name.empty()) return Error{Errc::invalid_argument, "a name must not be empty"};
  if (token.empty()) return Error{Errc::invalid_argument, "the token is empty"};
  Fence fence;
  std::uint64_t lease = 0;
  std::uint64_t nonce = 0;
  if (!take_token_part(token, 10, false, fence.revision) || fence.revision <= 0 ||
      !take_token_part(token, 16, false, lease) || !take_token_part(token, 16, true, nonce)) {
    return Error{Errc::invalid_argument,
                 "that is not the token of a lock, which looks like "
                 "41-694d77aa9e38260f-5c1e0b7d93a2f648"};
  }
  return Guard(session::contender_key(name, static_cast<LeaseId>(lease), "lock", nonce), fence);
}

}  // namespace conclave::locks
