#include "conclave/http/refusal_log.h"

#include <chrono>
#include <cstddef>

#include "conclave/base/text/display.h"
#include "conclave/base/text/format.h"
#include "conclave/base/text/utf8.h"

namespace conclave::http {

void RefusalLog::add(Instant now, std::string_view what, std::string_view why) {
  constexpr std::size_t kReasonsMax = 50;
  constexpr std::size_t kTextBytesMax = 300;
  const std::string reason(why.substr(0, kTextBytesMax));
  const std::lock_guard lock(mutex_);
  std::erase_if(quiet_until_, [now](const auto& one) { return one.second <= now; });
  if (quiet_until_.size() >= kReasonsMax) return;
  if (!quiet_until_.try_emplace(reason, now + std::chrono::hours(1)).second) return;
  warn_(printable(
      formatted("has refused {}: {}", as_utf8(what.substr(0, kTextBytesMax)), as_utf8(reason))));
}

void RefusalLog::add(Instant now, const Request& request, const Response& response) {
  const std::string body = response.body ? joined(response.body->pieces(), "") : "";
  add(now, formatted("{} {} from {}", request.method, request.path, request.peer_ip),
      std::string_view(body).substr(0, body.find('\n')));
}

}  // namespace conclave::http
