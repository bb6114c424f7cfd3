#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <vector>

#include "conclave/mirror/cluster.h"
#include "conclave/mirror/keys.h"
#include "conclave/mirror/rules.h"
#include "conclave/mirror/target.h"

namespace conclave::mirror {

// Collects the keys whose copy differs from the source for the same `reason`. Each key is logged
// only once, however often the source and the copy are compared.
struct Differences {
  const char* reason;
  std::set<std::string> names{};
  std::set<std::string> reported{};
  std::vector<std::string> to_report{};

  void add(const std::string& name) {
    names.insert(name);
    if (reported.insert(name).second) to_report.push_back(name);
  }
  void remove(const std::string& name) {
    names.erase(name);
    reported.erase(name);
  }
  void report(Process& process, const std::string& prefix);
};

// Runs a mirror. It compares the source with the copy, makes the changes that rules.h allows, and
// then follows the source's watch events. Whenever either side is in an unexpected state, it
// compares both again. All I/O goes through ports.h and the MirrorTarget.
class Copier {
 public:
  // `source` and `target` must outlive the Copier.
  Copier(Cluster& source, MirrorTarget& target, Options options);

  // Blocks until a signal arrives, and then returns cancelled. With Options::once, returns after
  // one pass. Returns refused if continuing could damage the copy, or if the copy still differs
  // from the source after that single pass. Any error of a cluster or the target is returned too.
  Result<void> run();

 private:
  // A planned update of one key in the copy. If `wanted` is nullopt, the source lacks the key.
  struct Intent {
    std::string name{};
    std::optional<SourceKey> wanted{};
    bool was_deleted = false;
    bool is_event = false;  // true for a watch event, which is copied even if the value is equal
  };

  Result<void> compare();
  Result<std::optional<Snapshot>> read_past(const Snapshot& now);
  Result<History> classify_copy(const Snapshot& now, const Snapshot* past);
  std::vector<Intent> intents_for(const Snapshot& keys, const Snapshot* past,
                                  History history) const;
  bool is_copy_of(const Snapshot& past) const;

  Result<void> follow();
  Result<std::vector<Event>> receive_events(Duration timeout);
  Result<void> apply_events(std::vector<Event> events);
  Result<void> check_source(std::int64_t revision, std::span<const Event> next);
  Result<void> probe();

  Action action_of(const Intent& intent) const;
  Result<void> carry_out(std::vector<Intent> intents);
  // Writes one batch, and returns how many intents at the front of `intents` are finished.
  Result<std::size_t> write_some(std::span<const Intent> intents);
  void record_pending(std::span<const Intent> rest, MirrorState& state) const;
  void record_action(const Intent& intent, Action action);
  bool needs_lease(const Intent& intent) const;
  Result<Change> change_of(const Intent& intent);
  Result<WriteResult> write(std::span<const Change> changes, const MirrorState& state);

  Progress progress(const char* doing);

  Cluster& source_;
  Process& process_;
  MirrorTarget& target_;
  const Options options_;

  MirrorState state_{};  // the state that is stored in the target
  Snapshot source_keys_{};
  Manifest manifest_{};
  bool has_compared_ = false;
  bool source_mismatched_ = false;
  Instant count_at_{};
  Duration count_interval_{};
  Instant progress_at_{};

  std::size_t changes_max_;
  std::size_t bytes_max_;
  std::map<LeaseId, std::chrono::seconds> ttls_{};
  bool has_reported_leases_ = false;

  Differences kept_{
      "kept, since the source has lost it and its history does not show a deletion (--replace "
      "deletes it)"};
  Differences left_{"left as it is, since others may have written it (--replace does not care)"};
  Differences too_large_{"left out, since --to refuses it; see its --max-request-bytes"};
};

}  // namespace conclave::mirror
