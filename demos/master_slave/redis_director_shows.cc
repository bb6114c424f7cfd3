#include <algorithm>
#include <cstdio>
#include <utility>

#include "conclave/master_slave/redis_director.h"

namespace master_slave {

void RedisDirector::hear(const std::string& who, const std::string& line) {
  if (who == "registry") hear_discovery(line);
  if (who == "changes") hear_registry_change(line);
  if (who == "queue" && !line.empty()) ++candidates_;
  if (who == "operator") screen().event(now(), who, line);
  for (Machine& machine : machines_) {
    if (who == machine.relay()) machine.relay_address = line;
    // Beside what its hooks print, `conclave elect` prints its key and value.
    if (who == machine.name && line.find(' ') != std::string::npos) {
      screen().event(now(), who, line);
    }
  }
}

// An answer of `conclave discover` has a line for each address, and ends with an empty one.
void RedisDirector::hear_discovery(const std::string& line) {
  if (!line.empty()) {
    discovered_.push_back(line);
    return;
  }
  const std::string address = discovered_.size() == 1 ? discovered_[0] : "";
  discovered_.clear();
  writer_.write_to(address);
  const auto named = std::ranges::find(machines_, address, &Machine::address);
  const bool had_master = std::exchange(has_master_, named != machines_.end());
  if (has_master_) {
    master_ = static_cast<std::size_t>(named - machines_.begin());
    screen().event(now(), "registry", "names " + named->name + ", " + address, play::Tone::good);
  } else if (had_master) {
    screen().event(now(), "registry", "names no master");
  }
}

// `conclave discover` may merge changes, so the verdict rests on `conclave watch`, which has each.
void RedisDirector::hear_registry_change(const std::string& line) {
  if (registry_change_ == "PUT") registered_.insert(line);
  if (registry_change_ == "DELETE") registered_.erase(line);
  registry_change_ = line;
  registered_most_ = std::max(registered_most_, registered_.size());
}

void RedisDirector::update() {
  screen().status({"master: " + (has_master_ ? master().name : "none") +
                   " | acknowledged writes: " + std::to_string(writer_.acknowledged().size())});
}

bool RedisDirector::sum_up() {
  if (!is_played_) return false;
  screen().heading("step       acknowledged writes  lost");
  for (const Losses& losses : losses_) {
    char row[80];
    std::snprintf(row, sizeof(row), "%-9s  %19zu  %4zu", losses.step.c_str(), losses.acknowledged,
                  losses.lost);
    screen().text(row);
  }
  screen().text("");
  screen().text("Redis acknowledges a write before a replica has it. A master that dies or");
  screen().text("freezes loses what it has not sent: seldom anything within one machine, but");
  screen().text("over a network its last writes. No election can bring those back.");
  screen().text("");
  const auto holds = [this](bool is_kept, const std::string& promise) {
    screen().text(is_kept ? promise : "NOT TRUE: " + promise,
                  is_kept ? play::Tone::good : play::Tone::bad);
    return is_kept;
  };
  // No step ends before this is so.
  screen().text("Every former master became a replica.", play::Tone::good);
  const bool one_master = holds(registered_most_ == 1, "The registry never named two masters.");
  return holds(losses_.back().lost == 0, "The hand-over lost no acknowledged write.") && one_master;
}

}  // namespace master_slave
