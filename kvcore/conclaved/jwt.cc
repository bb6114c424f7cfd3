#include "conclave/conclaved/jwt.h"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <limits>
#include <map>
#include <mutex>
#include <optional>
#include <string_view>
#include <unordered_map>
#include <utility>

#include <nlohmann/json.hpp>

#include "conclave/base/text/base64.h"
#include "conclave/base/text/utf8.h"
#include "conclave/conclaved/flag_values.h"
#include "conclave/conclaved/jwt_signature.h"

namespace conclave::server {
namespace {

using nlohmann::json;

struct TokenSettings {
  std::string algorithm;
  std::string audience;  // empty if no aud=NAME is configured
  std::chrono::milliseconds time_to_live;
};

// The claims of a correctly signed token. Times are seconds since 1970, and may have fractions.
struct Claims {
  auth::Caller caller;
  double begins_s = 0;
  double ends_s = 0;
};

double wall_clock_s() {
  return std::chrono::duration<double>(std::chrono::system_clock::now().time_since_epoch()).count();
}

// Decodes one part of a token. If the part is malformed, the result is not a JSON object.
json object_in(std::string_view part) {
  const std::optional<std::string> text = from_base64url(part);
  return text ? json::parse(*text, nullptr, /*allow_exceptions=*/false) : json();
}

// RFC 7519, 4.1.3: a token that names its audience is valid for nobody else.
bool is_meant_for(const json& claims, const std::string& audience) {
  const auto named = claims.find("aud");
  if (named == claims.end()) return true;
  if (audience.empty()) return false;
  return named->is_array() ? std::count(named->begin(), named->end(), audience) > 0
                           : *named == audience;
}

// cpp-jwt's own checks of the claims violate RFC 7519. It accepts a token in the second of `exp`,
// and for ever if `exp` is negative. It also throws on claims of an unexpected type.
std::optional<Claims> claims_in(const json& claims, const TokenSettings& settings) {
  if (!claims.is_object() || !is_meant_for(claims, settings.audience)) return std::nullopt;
  for (const char* time : {"exp", "nbf", "iat"}) {
    if (claims.contains(time) && !claims.at(time).is_number()) return std::nullopt;
  }
  const auto user = claims.find("username");
  const auto revision = claims.find("revision");
  if (user == claims.end() || !user->is_string() || revision == claims.end() ||
      !revision->is_number()) {
    return std::nullopt;
  }
  constexpr double kRevisionEnd = 0x1p64;
  const auto number = revision->get<double>();
  if (!revision->is_number_unsigned() && (number < 0 || number >= kRevisionEnd))
    return std::nullopt;
  constexpr double kForever = std::numeric_limits<double>::infinity();
  return Claims{{user->get<std::string>(), revision->get<std::uint64_t>()},
                claims.value("nbf", -kForever),
                claims.value("exp", kForever)};
}

// A signature check blocks the thread that serves all clients for up to milliseconds, and anybody
// can send bad tokens. So failed checks may use a quarter of the time, in bursts of about 20 ms.
class FailedChecks {
 public:
  using Clock = std::chrono::steady_clock;

  bool allow_another(Clock::time_point now) const { return paid_at_ < now + kCredit; }
  void add(Clock::time_point began, Clock::time_point ended) {
    paid_at_ = std::max(paid_at_, began) + 4 * std::min(ended - began, kCheckMax);
  }

 private:
  static constexpr Clock::duration kCredit = std::chrono::milliseconds(60);
  // If a check seems to take longer, the thread was descheduled, and the excess is not counted.
  static constexpr Clock::duration kCheckMax = std::chrono::milliseconds(5);

  Clock::time_point paid_at_;
};

class Jwt final : public auth::SignedTokens {
 public:
  Jwt(TokenSettings settings, JwtSignature signature)
      : settings_(std::move(settings)),
        signature_(std::move(signature)),
        head_(base64url(json{{"alg", settings_.algorithm}, {"typ", "JWT"}}.dump())) {}

  std::optional<auth::Caller> read(std::string_view token) const override {
    const std::lock_guard lock(mutex_);
    auto known = known_.find(std::string(token));
    if (known == known_.end()) {
      const auto began = FailedChecks::Clock::now();
      if (!failed_.allow_another(began)) return std::nullopt;
      std::optional<Claims> claims = checked(token);
      if (!claims) {
        failed_.add(began, FailedChecks::Clock::now());
        return std::nullopt;
      }
      known = remember(token, *std::move(claims));
    }
    const Claims& claims = known->second;
    const double now_s = wall_clock_s();
    if (now_s < claims.begins_s || now_s >= claims.ends_s) return std::nullopt;
    return claims.caller;
  }

  std::optional<std::string> sign(const auth::Caller& caller) const override {
    const auto ends_s = static_cast<std::int64_t>(
        wall_clock_s() + std::chrono::duration<double>(settings_.time_to_live).count());
    if (!is_utf8(caller.user)) return std::nullopt;
    const json claims{{"username", caller.user}, {"revision", caller.revision}, {"exp", ends_s}};
    const std::string text = head_ + "." + base64url(claims.dump());
    const std::optional<std::string> signature = signature_.sign(text);
    if (!signature) return std::nullopt;
    std::string token = text + "." + *signature;
    // Cache the new token, so that it is accepted even while bad tokens use up the time for checks.
    const std::lock_guard lock(mutex_);
    remember(token, {.caller = caller, .ends_s = static_cast<double>(ends_s)});
    return token;
  }

 private:
  using Known = std::unordered_map<std::string, Claims>;

  Known::iterator remember(std::string_view token, Claims claims) const {
    constexpr std::size_t kKnownMax = 10000;
    if (known_.size() >= kKnownMax) known_.clear();
    return known_.emplace(token, std::move(claims)).first;
  }

  // Verifies the signature first, so that unauthenticated bytes never reach the JSON parser. read()
  // caches the result, because verifying is slow.
  std::optional<Claims> checked(std::string_view token) const {
    if (std::ranges::count(token, '.') != 2) return std::nullopt;
    const std::size_t first = token.find('.');
    const std::size_t second = token.rfind('.');
    if (!signature_.fits(token.substr(0, second), token.substr(second + 1))) return std::nullopt;
    const json header = object_in(token.substr(0, first));
    // `crit` lists extensions that a reader must understand (RFC 7515, 4.1.11); we support none.
    if (!header.is_object() || header.value("alg", json()) != settings_.algorithm ||
        header.contains("crit")) {
      return std::nullopt;
    }
    return claims_in(object_in(token.substr(first + 1, second - first - 1)), settings_);
  }

  const TokenSettings settings_;
  const JwtSignature signature_;
  const std::string head_;
  mutable std::mutex mutex_;
  mutable Known known_;          // protected by mutex_
  mutable FailedChecks failed_;  // protected by mutex_
};

}  // namespace

Result<std::shared_ptr<const auth::SignedTokens>> read_signed_tokens(
    const std::string& description) {
  const std::vector<std::string> parts = split_list(description);
  if (parts.empty() || parts.front() != "jwt") {
    return invalid_flag("\"" + description + "\" is neither simple nor jwt,NAME=VALUE,...");
  }
  std::map<std::string, std::string> options{
      {"sign-method", ""}, {"priv-key", ""}, {"pub-key", ""}, {"aud", ""}, {"ttl", "5m"}};
  for (std::size_t i = 1; i < parts.size(); ++i) {
    const std::size_t equals = parts[i].find('=');
    const std::string name = parts[i].substr(0, equals);
    if (equals == std::string::npos || !options.contains(name)) {
      return invalid_flag("\"" + parts[i] +
                          "\" is none of sign-method=, priv-key=, pub-key=, aud= and ttl=");
    }
    options[name] = parts[i].substr(equals + 1);
  }
  const auto time_to_live = parse_duration(options["ttl"]);
  if (!time_to_live || time_to_live->count() <= 0) {
    return invalid_flag("ttl=" + options["ttl"] + " is no duration such as 5m");
  }
  Result<JwtSignature> signature =
      JwtSignature::read(options["sign-method"], options["priv-key"], options["pub-key"]);
  if (!signature) return signature.error();
  return std::shared_ptr<const auth::SignedTokens>(std::make_shared<Jwt>(
      TokenSettings{options["sign-method"], options["aud"], *time_to_live}, *std::move(signature)));
}

}  // namespace conclave::server
