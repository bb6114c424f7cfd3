#pragma once

#include <bit>
#include <charconv>
#include <concepts>
#include <cstdint>
#include <cstring>
#include <optional>
#include <string>
#include <string_view>
#include <type_traits>

namespace conclave {

static_assert(std::endian::native == std::endian::little, "fixed-width forms below assume it");

// Appends a fixed-width integer in little-endian order, the form of integers in files.
template <std::integral T>
void append_le(std::string& out, T value) {
  char raw[sizeof(T)];
  std::memcpy(raw, &value, sizeof(T));
  out.append(raw, sizeof(T));
}

// Appends an integer in big-endian order, so that memcmp() sorts non-negative values as numbers.
// LMDB keys need that.
template <std::integral T>
void append_be(std::string& out, T value) {
  using Wide = std::make_unsigned_t<T>;
  for (int shift = static_cast<int>(sizeof(T) * 8) - 8; shift >= 0; shift -= 8) {
    out.push_back(static_cast<char>((static_cast<Wide>(value) >> shift) & 0xff));
  }
}

// Reads what the functions above have written. Every read returns nullopt if too few bytes are
// left. So do all reads after it, so a caller need check only the last one.
class ByteReader {
 public:
  explicit ByteReader(std::string_view bytes) : rest_(bytes) {}

  template <std::integral T>
  std::optional<T> le() {
    if (!has(sizeof(T))) return std::nullopt;
    T value{};
    std::memcpy(&value, rest_.data(), sizeof(T));
    rest_.remove_prefix(sizeof(T));
    return value;
  }
  template <std::integral T>
  std::optional<T> be() {
    if (!has(sizeof(T))) return std::nullopt;
    std::make_unsigned_t<T> value = 0;
    for (std::size_t i = 0; i < sizeof(T); ++i) {
      value = static_cast<std::make_unsigned_t<T>>((static_cast<std::uint64_t>(value) << 8) |
                                                   static_cast<unsigned char>(rest_[i]));
    }
    rest_.remove_prefix(sizeof(T));
    return static_cast<T>(value);
  }
  std::optional<std::string_view> take(std::size_t size) {
    if (!has(size)) return std::nullopt;
    const std::string_view taken = rest_.substr(0, size);
    rest_.remove_prefix(size);
    return taken;
  }
  std::string_view rest() const { return rest_; }

 private:
  bool has(std::size_t size) {
    failed_ = failed_ || rest_.size() < size;
    return !failed_;
  }

  std::string_view rest_;
  bool failed_ = false;
};

// Lower-case hexadecimal without leading zeros, as etcd writes lease and member ids; 0 is "0".
inline std::string hex(std::uint64_t value) {
  char digits[16];
  return {digits, std::to_chars(digits, digits + sizeof(digits), value, 16).ptr};
}

// The end of the key range that holds exactly the keys beginning with `prefix`: the prefix up to
// its last byte below 0xff, with that byte raised by one. If there is no such byte, "\0", which
// stands for "no end".
inline std::string prefix_end(std::string_view prefix) {
  std::string end(prefix);
  while (!end.empty()) {
    if (static_cast<unsigned char>(end.back()) != 0xff) {
      end.back() = static_cast<char>(end.back() + 1);
      return end;
    }
    end.pop_back();
  }
  return std::string(1, '\0');
}

}  // namespace conclave
