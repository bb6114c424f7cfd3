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

// The names at which the copy differs from the source for one reason. The operator is told of each
// name once, however often the two sides are compared.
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

// A mirror from its start to its end. It compares source and copy, makes the changes that rules.h
// allows, and then follows the source's events. Whenever one side is not as it should be, it
// compares them again. It touches the world only through ports.h and its target.
class Copier {
 public:
  // `source` and `target` must outlive it.
  Copier(Cluster& source, MirrorTarget& target, Options options);

  // Blocks until a signal (cancelled) or, with `once`, until the copy is made. Errors: refused: the
  // copy would come to harm, or with `once` it differs from the source; those of the clusters and
  // the target.
  Result<void> run();

 private:
  // What the source has for a name.
  struct Intent {
    std::string name{};
    std::optional<SourceKey> wanted{};
    bool was_deleted = false;
    bool is_event = false;  // it is written even if the value stays, for the copy's watchers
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
  // Brings the copy to `source_keys_`.
  Result<void> carry_out(std::vector<Intent> intents);
  // Returns how many of the intents are settled.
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

  MirrorState state_{};  // as the target has it
  Snapshot source_keys_{};
  Manifest manifest_{};
  bool has_compared_ = false;
  bool source_mismatched_ = false;
  Instant count_at_{};
  Duration count_interval_{};
  Instant progress_at_{};

  std::size_t changes_max_;  // of one write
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
