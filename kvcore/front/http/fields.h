#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace conclave::front {

// The header fields of one request. clear() keeps the memory, so that the next request allocates
// none.
//
// Lifetime: the views that it returns are valid until the next change.
class Fields {
 public:
  // `bytes_max` limits the total size of names and values. Fields past the limit are dropped, and
  // is_too_long() then returns true.
  explicit Fields(std::size_t bytes_max) : bytes_max_(bytes_max) {}

  void clear() {
    size_ = 0;
    places_.clear();
    is_too_long_ = false;
  }

  // clear() without keeping the memory.
  void release() {
    clear();
    std::string().swap(bytes_);
    std::vector<Place>().swap(places_);
  }

  // `name` must be in lower case. HTTP/2 sends it so; for HTTP/1.1 the caller converts it.
  void add(std::string_view name, std::string_view value) {
    const std::size_t end = size_ + name.size() + value.size();
    if (end > bytes_max_) {
      is_too_long_ = true;
      return;
    }
    places_.push_back({static_cast<std::uint32_t>(size_), static_cast<std::uint32_t>(name.size()),
                       static_cast<std::uint32_t>(value.size())});
    if (end > bytes_.size()) bytes_.resize(end);
    std::copy(value.begin(), value.end(),
              std::copy(name.begin(), name.end(), bytes_.data() + size_));
    size_ = end;
  }

  // The first field of this name; empty if there is none.
  std::string_view find(std::string_view name) const {
    for (const Place& place : places_) {
      if (place.name_size != name.size()) continue;
      const char* begin = bytes_.data() + place.begin;
      if (std::string_view(begin, name.size()) == name) {
        return {begin + name.size(), place.value_size};
      }
    }
    return {};
  }

  std::size_t size_bytes() const { return size_; }
  bool is_too_long() const { return is_too_long_; }

 private:
  struct Place {
    std::uint32_t begin;
    std::uint32_t name_size;
    std::uint32_t value_size;
  };

  const std::size_t bytes_max_;
  std::string bytes_;
  std::size_t size_ = 0;  // the part of bytes_ that is in use
  std::vector<Place> places_;
  bool is_too_long_ = false;
};

}  // namespace conclave::front
