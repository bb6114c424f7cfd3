#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "conclave/console/reading/findings.h"
#include "conclave/console/reading/key_copy.h"
#include "conclave/console/reading/situation.h"

namespace conclave::registry {
class DirectoryState;
}

namespace conclave::console {

// Makes the situation from a copy of the keys, and keeps it in step with their events. Only what a
// change has touched is decoded again, by the recipes' own functions. It makes no request; but the
// recipes judge what is overdue by the wall clock. Not thread-safe.
class SituationKeeper {
 public:
  // An election or a service that has vanished is shown as vacant for this long.
  static constexpr std::int64_t kVacancyMs = 3'600'000;

  explicit SituationKeeper(Expected expected = {});
  ~SituationKeeper();

  // Replaces the keys. Terms and vacancies are remembered.
  void load(KeyCopy copy);
  // Drops all that is known, for a user who may not see it any more.
  void forget();
  void apply(std::vector<Event> events, std::int64_t now_ms);
  void set_cluster(ClusterState cluster);
  void set_vanished(Names names);
  // Brings situation() and findings() up to date with the calls above, and with the time. Returns
  // whether anything may have changed since the last call.
  bool refresh(std::int64_t now_ms);

  const Situation& situation() const { return situation_; }
  const std::vector<Finding>& findings() const { return findings_; }
  const KeyCopy& keys() const { return copy_; }
  // Rises whenever the section may have changed; for keys, when one has come or gone.
  std::uint64_t generation(Section section) const {
    return generations_.at(static_cast<std::size_t>(section));
  }

 private:
  void touch(Section section);
  void decode_at(Section section, const std::string& name, std::int64_t time_ms);
  void decode(Section section, const std::string& name, std::int64_t now_ms);
  void decode_queue(const std::string& name, std::int64_t now_ms);
  void decode_election(const std::string& name, std::int64_t now_ms);
  void decode_semaphore(const std::string& name, std::int64_t now_ms);
  void decode_rollout(const std::string& name, std::int64_t now_ms);
  void decode_job(const std::string& name);
  void decode_service(const std::string& name, std::int64_t now_ms);
  // Whether something that has no keys is still shown.
  bool stays(Section section, const std::string& name, std::int64_t vacant_since_ms,
             std::int64_t now_ms);

  Expected expected_;
  KeyCopy copy_;
  std::unique_ptr<registry::DirectoryState> directory_;
  Situation situation_;
  std::vector<Finding> findings_;
  // What has to be decoded again, and when; 0: at once.
  std::map<std::pair<Section, std::string>, std::int64_t> due_ms_;
  std::array<std::uint64_t, kSections> generations_{};
  bool is_touched_ = false;
  bool are_findings_old_ = false;
  bool are_names_new_ = false;
  std::int64_t names_told_ms_ = 0;
};

}  // namespace conclave::console
