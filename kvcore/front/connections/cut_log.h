#pragma once

#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <utility>

#include "conclave/front/connections/rate_limit.h"
#include "conclave/front/connections/timers.h"
#include "conclave/front/pages/front_counts.h"

namespace conclave::front {

// Logs why the server has closed connections. Each kind of reason is limited to a burst of five
// lines, and then to one line a minute. So a client can neither fill the log nor crowd out other
// kinds of reasons. Not thread-safe.
class CutLog {
 public:
  using Output = std::function<void(const std::string& text)>;

  // `output` may be empty.
  explicit CutLog(Output output) : output_(std::move(output)) {}

  void write(Cut kind, Time now, std::string_view client, std::string_view explanation);

 private:
  const Output output_;
  std::map<Cut, RateLimit> limits_;
};

}  // namespace conclave::front
