#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "conclave/base/result.h"
#include "conclave/base/text/url.h"
#include "conclave/conclaved/data_paths.h"
#include "conclave/conclaved/flag_list.h"
#include "conclave/conclaved/flag_values.h"
#include "conclave/conclaved/given_flags.h"

namespace conclave::server {

// Reads the values of flags. error() keeps the first error, which names the origin of the value.
class FlagReader {
 public:
  explicit FlagReader(const GivenFlags& given) : given_(given.values) {}

  const std::optional<Error>& error() const { return error_; }
  // The first error in flags that only a member without data needs.
  const std::optional<Error>& bootstrap_error() const { return bootstrap_error_; }
  void fail(Error error) {
    if (!error_) error_ = std::move(error);
  }
  // The error message consists of flag, value and `what`.
  void fail_flag(const Flag& flag, std::string_view what) { fail(error_in(flag, what)); }
  void fail_bootstrap(const Flag& flag, std::string_view what) {
    if (!bootstrap_error_) bootstrap_error_ = error_in(flag, what);
  }
  void note_flag(const Flag& flag, std::string_view what) {
    notices_.push_back(value_of(flag).origin + " " + std::string(what));
  }
  std::vector<std::string> take_notices() { return std::move(notices_); }

  bool given(const Flag& flag) const { return given_.contains(flag.name); }
  // Whether the flag is given, and with another value than false.
  bool asks_for(const Flag& flag) const {
    return given(flag) && parse_bool(value_of(flag).text) != false;
  }
  std::string get(const TextFlag& flag) const { return value_of(flag).text; }

  // The directory for data that is named by the flag's value and `suffix`; see choose_data_path().
  std::string data_path(const TextFlag& flag, const std::string& suffix = "") {
    const GivenFlag value = value_of(flag);
    Result<std::string> path =
        choose_data_path(value.text + suffix, value.raw_text + suffix, value.origin, notices_);
    if (path) return *std::move(path);
    fail(path.error());
    return "";
  }
  std::uint64_t get(const NumberFlag& flag, std::uint64_t min, std::uint64_t max) {
    const auto value = parse_number(value_of(flag).text, max);
    if (value && *value >= min) return *value;
    fail_flag(flag, "not a number from " + std::to_string(min) + " to " + std::to_string(max));
    return min;
  }
  bool get(const BooleanFlag& flag) {
    const auto value = parse_bool(value_of(flag).text);
    if (!value) fail_flag(flag, "neither true nor false");
    return value.value_or(false);
  }
  std::chrono::milliseconds get(const DurationFlag& flag) {
    const auto value = parse_duration(value_of(flag).text);
    if (!value) fail_flag(flag, "not a time such as 10m or 500ms");
    return value.value_or(std::chrono::milliseconds(0));
  }
  using ParseUrls = Result<std::vector<Url>>(std::string_view);
  std::vector<Url> urls(const TextFlag& flag, ParseUrls* parse = parse_urls) {
    Result<std::vector<Url>> parsed = parse(get(flag));
    if (parsed) return *std::move(parsed);
    fail_flag(flag, parsed.error().message);
    return {};
  }
  template <class Choice>
  Choice one_of(const TextFlag& flag, const std::map<std::string, Choice>& choices) {
    const auto found = choices.find(get(flag));
    if (found != choices.end()) return found->second;
    std::string names;
    for (const auto& [choice, value] : choices) names += (names.empty() ? "" : ", ") + choice;
    fail_flag(flag, "not one of: " + names);
    return choices.begin()->second;
  }

 private:
  GivenFlag value_of(const Flag& flag) const {
    if (given(flag)) return given_.at(flag.name);
    return {flag.fallback, std::string("--") + flag.name, flag.fallback};
  }
  Error error_in(const Flag& flag, std::string_view what) const {
    const GivenFlag value = value_of(flag);
    return invalid_flag(value.origin + "=" + value.text + ": " + std::string(what));
  }

  std::map<std::string, GivenFlag, std::less<>> given_;
  std::optional<Error> error_;
  std::optional<Error> bootstrap_error_;
  std::vector<std::string> notices_;
};

}  // namespace conclave::server
