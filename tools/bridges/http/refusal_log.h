#pragma once

#include <functional>
#include <map>
#include <mutex>
#include <string>
#include <string_view>
#include <utility>

#include "conclave/base/clock.h"
#include "conclave/http/message.h"

namespace conclave::http {

// Logs the requests that a bridge refuses, because gateways often hide the response. Gateways also
// retry constantly, so each reason is logged only once an hour, and at most 50 reasons are logged
// per hour. The class is thread-safe.
class RefusalLog {
 public:
  explicit RefusalLog(std::function<void(const std::string&)> warn) : warn_(std::move(warn)) {}

  void add(Instant now, std::string_view what, std::string_view why);
  // Logs the first line of the response's body. Omits the query string, which may contain a token.
  void add(Instant now, const Request& request, const Response& response);

 private:
  const std::function<void(const std::string&)> warn_;
  std::mutex mutex_;
  std::map<std::string, Instant> quiet_until_;  // when each reason may be logged again
};

}  // namespace conclave::http
