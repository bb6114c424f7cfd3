#include "conclave/runner/permit/checkpoint.h"

#include <cstdint>
#include <string_view>

#include "conclave/base/text/display.h"
#include "conclave/base/text/format.h"
#include "conclave/base/text/numbers.h"
#include "conclave/base/text/split.h"
#include "conclave/runner/permit/state_directory.h"
#include "conclave/runner/rollout/rollout_run.h"

namespace conclave::runner {
namespace {

constexpr const char* kSemaphore = "CONCLAVE_SEMAPHORE_NAME";
// A line "REVISION KEY" for each key that must have that create revision.
constexpr const char* kPermit = "CONCLAVE_PERMIT";

Result<void> check_under_way(const Disk& disk, const PermitFiles& files) {
  if (!is_rollout_checkpoint(files.checkpoint_path())) {
    const Result<std::optional<std::string>> record = disk.read(files.run_name());
    if (!record) return record.error();
    return record->has_value() ? Result<void>() : Error{Errc::not_held, "the run is over"};
  }
  const Result<std::optional<RolloutRun>> loaded = files.load<RolloutRun>();
  if (!loaded) return loaded.error();
  const std::optional<RolloutRun>& run = *loaded;
  if (run && run->phase < RolloutRun::Phase::ending) return {};
  return Error{Errc::not_held, "the host's run is over, so its checkpoint is out of reach"};
}

}  // namespace

bool is_rollout_checkpoint(const std::filesystem::path& file) {
  return file.filename().string().starts_with(RolloutRun::kFilePrefix);
}

// The run is checked after the read, because its checkpoint is removed when it ends.
Result<std::optional<std::string>> read_checkpoint_file(const std::filesystem::path& file) {
  StateDirectory directory(file.parent_path());
  const PermitFiles files(directory, file.stem().string());
  Result<std::optional<std::string>> bytes = files.checkpoint();
  if (const Result<void> held = check_under_way(directory, files); !held) return held.error();
  return bytes;
}

Result<void> write_checkpoint_file(const std::filesystem::path& file, const std::string& bytes) {
  StateDirectory directory(file.parent_path());
  const PermitFiles files(directory, file.stem().string());
  return check_under_way(directory, files).and_then([&] { return files.save_checkpoint(bytes); });
}

std::vector<std::pair<std::string, std::string>> RunAccess::variables() const {
  std::string permit;
  for (const Guard& guard : guards) {
    permit += formatted("{} {}\n", guard.fence().revision, guard.key());
  }
  // Sets the id even if it is empty, so that the command does not inherit an outer semaphore's id.
  return {{kSemaphore, semaphore}, {kRunIdVariable, id}, {kPermit, permit}};
}

Result<RunAccess> RunAccess::from(const Environment& environment) {
  RunAccess access;
  access.semaphore = environment(kSemaphore).value_or("");
  access.id = environment(kRunIdVariable).value_or("");
  const std::string permit = environment(kPermit).value_or("");
  for (std::string_view rest = permit; !rest.empty();) {
    const std::string line(take_until(rest, '\n'));
    const std::size_t blank = line.find(' ');
    const auto revision = parse_integer<std::int64_t>(line.substr(0, blank));
    if (!revision || blank == std::string::npos) {
      return Error{Errc::invalid_argument,
                   std::string(kPermit) + " has no line \"REVISION KEY\", but: " + printable(line)};
    }
    access.guards.emplace_back(line.substr(blank + 1), Fence{*revision});
  }
  if (access.semaphore.empty() || access.guards.empty()) {
    return Error{
        Errc::invalid_argument,
        "there is a checkpoint only for the COMMAND of: conclave semaphore NAME --id ID -- "
        "COMMAND, or of: conclave tasks work NAME -- COMMAND"};
  }
  if (access.id.empty()) {
    return Error{Errc::invalid_argument,
                 "this permit of " + printable(access.semaphore) +
                     " has no checkpoint: conclave semaphore was started without --id"};
  }
  return access;
}

}  // namespace conclave::runner
