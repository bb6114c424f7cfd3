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
// Hosts are admitted one after the other, so an admission must not read a large registry. A host
// scans that once, while it waits, and at its admission reads only the beginning of its own
// services. It scans again if its machine's listening ports or containers change. A registry that
// fits into one page is read whole at each admission. So is any, under --reboot or a left drain.
// A host that is refused polls, and scans again only if one of its machine's keys has changed.
class RegistrySurveyor {
 public:
  // Scans the registry, unless the last scan is still good. Errors: those of a read; unavailable:
  // a name server has not answered, and the caller should try again.
  Result<void> scan(Store& store, const RolloutHostOptions& host);
  // Fills in the names and the services of `survey`, and adds warnings about the names. If the user
  // may not read the registry, it finds nothing. Errors: as for scan().
  Result<void> survey(Store& store, const RolloutHostOptions& host, bool is_poll,
                      rollout::GroupSurvey& survey);

 private:
  struct Scan {
    rollout::FoundNames names{};
    std::set<std::uint16_t> ports{};
    std::vector<std::string> containers{};
    std::vector<rollout::Drain> own_drains{};
    std::optional<std::vector<KeyValue>> whole{};  // The registry, if it fits into one page.
    Instant ended_at{};
    std::vector<conclave::Compare>
        unchanged{};  // These hold while the machine's keys are as scanned.
  };

  bool is_scan_enough_for_poll(Store& store) const;
  std::vector<std::string> look_up(const std::string& host);
  Result<void> read_service(Store& store, const std::string& name, rollout::GroupSurvey& survey);

  std::optional<Scan> scan_{};
  std::map<std::string, std::vector<std::string>> addresses_{};  // by name
  std::optional<Error> lookup_error_{};                          // of the scan that is running
  int failed_lookups_ = 0;
};

}  // namespace conclave::runner
