#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

namespace conclave::front {

// Checks the head of a request against the rules of HTTP/2 (RFC 9113, sections 8.2 and 8.3), except
// for the form of `:authority`: etcdctl puts a whole URL there.
class HeadRules {
 public:
  void add(std::string_view name, std::string_view value);

  // Whether the head follows the rules. Call it after adding all fields.
  bool is_kept() const;
  // The length of the body, if the client has sent it.
  std::optional<std::uint64_t> content_length() const { return content_length_; }

 private:
  void add_pseudo(std::string_view name, std::string_view value);
  bool allows(std::string_view name, std::string_view value);

  bool is_broken_ = false;
  bool is_connect_ = false;
  bool has_regular_ = false;  // after these no pseudo field may follow
  std::uint8_t pseudo_ = 0;   // one bit for each that was added
  std::optional<std::uint64_t> content_length_;
};

}  // namespace conclave::front
