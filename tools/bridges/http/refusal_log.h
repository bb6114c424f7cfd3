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

// Tells the operator what a bridge has refused, because gateways often hide the answer. They also
// ask again and again, so a reason is logged once an hour, and at most 50 reasons are. Thread-safe.
class RefusalLog {
 public:
  explicit RefusalLog(std::function<void(const std::string&)> warn) : warn_(std::move(warn)) {}

  void add(Instant now, std::string_view what, std::string_view why);
  // The reason is the first line of the response. The query is left out, since it may have a token.
  void add(Instant now, const Request& request, const Response& response);

 private:
  const std::function<void(const std::string&)> warn_;
  std::mutex mutex_;
  std::map<std::string, Instant> quiet_until_;  // by reason
};

}  // namespace conclave::http
