#include "conclave/registry/following/outage_report.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "conclave/base/os/stop.h"
#include "conclave/base/text/display.h"
#include "conclave/machine/actions.h"
#include "conclave/registry/following/missing_report.h"

namespace conclave {
namespace {

// A Directory polls the store every few seconds, so data older than these limits means an outage.
constexpr std::chrono::seconds kLiveAgeMax(8);
constexpr std::chrono::seconds kBridgeAgeMax(4);
constexpr std::chrono::seconds kFirstReportInterval(30);
constexpr std::chrono::hours kReportIntervalMax(1);

}  // namespace

bool is_unreachable(const DirectoryStatus& status) {
  return !status.live || status.age > kLiveAgeMax;
}

bool is_cut_off(const DirectoryStatus& status) {
  return !status.live || status.age > kBridgeAgeMax;
}

std::optional<std::string> OutageReport::update(Instant now, const DirectoryStatus& status) {
  if (!is_unreachable(status)) {
    if (std::exchange(is_outage_reported_, false)) return "the cluster answers again";
    if (std::exchange(reloads_, status.reloads) != status.reloads) {
      return "the store was restored, replaced or compacted meanwhile; all services were read "
             "again";
    }
    const bool copy_fails = status.problem && status.problem->code == Errc::io;
    if (!std::exchange(copy_fails_, copy_fails) && copy_fails) return status.problem->message;
    return std::nullopt;
  }
  if (is_outage_reported_ && now < next_at_) return std::nullopt;
  interval_ = is_outage_reported_ ? std::min<Duration>(interval_ * 2, kReportIntervalMax)
                                  : kFirstReportInterval;
  next_at_ = now + interval_;
  is_outage_reported_ = true;
  return "the cluster does not answer; what is known of it is " + age_text(status.age) + " old";
}

Result<Directory> open_with_retries(Store& store, DirectoryOptions options, const WarningSink& tell,
                                    const std::stop_token& stop) {
  options.open_timeout =
      std::max<std::chrono::milliseconds>(options.open_timeout, std::chrono::seconds(1));
  for (bool told = false;; told = true) {
    Result<Directory> directory = Directory::open(store, options, stop);
    if (directory || stop.stop_requested()) return directory;
    if (!machine::is_transient(directory.error().code)) return directory;
    if (!told) tell("waiting for the cluster: " + directory.error().message);
  }
}

DirectoryReporter::DirectoryReporter(Store& store, const Directory& directory, WarningSink tell,
                                     std::set<std::string> services)
    : thread_([&store, &directory, tell = std::move(tell),
               services = std::move(services)](const std::stop_token& stop) {
        OutageReport outages;
        registry::MissingTracker tracker(services);
        registry::MissingKey key(store);
        // Set if the user lacks permission to write the key. The write is then not tried again
        // until the list of missing instances has been empty once.
        bool is_denied = false;
        do {
          const DirectoryStatus status = directory.status();
          if (const auto news = outages.update(BootClock::now(), status)) tell(*news);
          for (const std::string& line : tracker.update(directory.view())) tell(line);
          if (tracker.missing().empty()) is_denied = false;
          if (is_denied || is_unreachable(status)) continue;
          const Result<void> listed = key.write({.missing = tracker.missing()}, stop);
          is_denied = !listed && listed.error().code == Errc::permission_denied;
          if (!is_denied) continue;
          tell(
              "discover and status cannot show the missing instances, because this user may not "
              "write to " +
              std::string(store.key_namespace()).append(roots::kMissing));
        } while (sleep_for(std::chrono::seconds(1), stop));
      }) {}

}  // namespace conclave
