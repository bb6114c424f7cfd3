#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "conclave/rollout/location/name_finder.h"
#include "conclave/rollout/rules/groups.h"
#include "conclave/runner/rollout/rollout_host.h"
#include "conclave/store/store.h"

namespace conclave::runner {

// Finds a host's names and services in the registry. All functions block.
//
// Hosts get their permits one at a time, so admitting a host must not read a large registry. A host
// therefore scans the registry once while it waits, and rescans if its ports or containers change.
// On admission it reads only the first keys of its own services. It reads the whole registry only
// if the registry fits into one page, under --reboot, or if a drain was left on the host. A host
// that was refused a permit polls, and rescans only if one of its host's keys has changed.
class RegistrySurveyor {
 public:
  // Scans the registry, unless the last scan is still valid. Fails if a read fails. Fails with
  // `unavailable` if a name server has not responded; the caller should then retry.
  Result<void> scan(Store& store, const RolloutHostOptions& host);
  // Fills in the names and the services of `survey`, and adds warnings about the names. If the user
  // may not read the registry, it finds nothing. It fails in the same cases as scan().
  Result<void> survey(Store& store, const RolloutHostOptions& host, bool is_poll,
                      rollout::GroupSurvey& survey);

 private:
  struct Scan {
    rollout::FoundNames names{};
    std::set<std::uint16_t> ports{};
    std::vector<std::string> containers{};
    std::vector<rollout::Drain> own_drains{};
    std::optional<std::vector<KeyValue>> whole{};  // the whole registry, if it fits into one page
    Instant ended_at{};
    // These comparisons succeed as long as none of the host's registry keys has changed.
    std::vector<conclave::Compare> unchanged{};
  };

  bool is_scan_enough_for_poll(Store& store) const;
  std::vector<std::string> look_up(const std::string& host);
  Result<void> read_service(Store& store, const std::string& name, rollout::GroupSurvey& survey);

  std::optional<Scan> scan_{};
  std::map<std::string, std::vector<std::string>> addresses_{};  // caches DNS lookups by host name
  std::optional<Error> lookup_error_{};  // the DNS error of the current scan
  int failed_lookups_ = 0;
};

}  // namespace conclave::runner
