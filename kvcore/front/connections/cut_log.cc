#include "conclave/front/connections/cut_log.h"

namespace conclave::front {

void CutLog::write(Cut kind, Time now, std::string_view client, std::string_view explanation) {
  constexpr double kLinesPerSecond = 1.0 / 60;
  constexpr double kLinesAtOnce = 5;
  RateLimit& limit = limits_.try_emplace(kind, kLinesPerSecond, kLinesAtOnce, now).first->second;
  if (!output_ || !limit.allows(now)) return;
  output_("closed the connection of " + std::string(client) + ": " + std::string(explanation));
}

}  // namespace conclave::front
