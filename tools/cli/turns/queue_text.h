#pragma once

#include <optional>
#include <string>

#include "conclave/base/text/display.h"
#include "conclave/cli/format/json_value.h"
#include "conclave/election/election.h"
#include "conclave/runner/supervisor/queue_text.h"
#include "conclave/session/queue.h"

namespace conclave::cli {

using runner::contender_text;
using runner::holder_text;
using runner::name_text;
using runner::ordinal;
using runner::process_text;

// Formats the queue of a lock or an election: a heading, and then one line per contender.
std::string queue_text(const std::string& name, const QueueState& queue);
Json queue_object(const std::string& name, const QueueState& queue);
std::string queue_json(const std::string& name, const QueueState& queue);
std::string leader_json(const std::string& name, const std::optional<Leader>& leader);

}  // namespace conclave::cli
