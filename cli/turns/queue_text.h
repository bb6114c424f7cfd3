#pragma once

#include <chrono>
#include <optional>
#include <string>

#include "conclave/cli/format/json_value.h"
#include "conclave/election/election.h"
#include "conclave/session/queue.h"

namespace conclave::cli {

// Texts about the queue of a lock or an election, for people and, as JSON, for programs.

// "3 s", "12 min", "5 h", "2 d"
std::string age_text(std::chrono::milliseconds age);
// "1st", "2nd", "13th"
std::string ordinal(int number);
// "web-3:4711 (rollout)"
std::string process_text(const HolderInfo& info);
// A name for use in a message: on one line, and cut if it is long.
std::string name_text(const std::string& name);
// Names a contender by its host, process and label, "web-3:4711 (rollout)"; without those by its
// value, "10.0.0.7:8080"; without that by its lease.
std::string contender_text(const Contender& contender);
// "held by web-3:4711 (rollout), 3 min"
std::string holder_text(const Contender& holder);
// "waiting for deploy: held by web-3:4711 (rollout), 3 min; you are 2nd"
std::string waiting_text(const std::string& name, const WaitStatus& status);
// One line for the name and one for each contender.
std::string queue_text(const std::string& name, const QueueState& queue);
Json queue_object(const std::string& name, const QueueState& queue);
std::string queue_json(const std::string& name, const QueueState& queue);
std::string leader_json(const std::string& name, const std::optional<Leader>& leader);

}  // namespace conclave::cli
