#include "conclave/runner/rollout_files.h"

#include <system_error>

#include "conclave/base/bytes.h"
#include "conclave/base/crc32c.h"
#include "conclave/base/os/file.h"
#include "conclave/base/text/text.h"

namespace conclave::runner {
namespace {

constexpr const char* kRolloutFilePrefix = "rollout-";

std::filesystem::path rollout_run_path(std::filesystem::path checkpoint) {
  return checkpoint.replace_extension(".run");
}

Result<std::optional<RolloutRun>> read_rollout_run(const std::filesystem::path& checkpoint) {
  const std::filesystem::path path = rollout_run_path(checkpoint);
  const Result<std::string> text = read_file(path);
  if (!text && text.error().code == Errc::not_found) return std::optional<RolloutRun>();
  if (!text) return text.error();
  std::optional<RolloutRun> run = RolloutRun::decode(*text);
  if (run && RolloutPermit::restore(run->permit)) return run;
  return Error{Errc::corrupt, path.string() + " is damaged: delete it to go by the store alone"};
}

}  // namespace

RolloutFiles::RolloutFiles(PinDirectory& directory, const std::string& name, const std::string& id)
    : directory_(&directory),
      checkpoint_(directory.path() / (kRolloutFilePrefix + hex(crc32c(name)) + "-" +
                                      hex(crc32c(id)) + ".checkpoint")) {}

Result<bool> RolloutFiles::try_lock() {
  return directory_->try_lock(checkpoint_.stem().string());
}

Result<std::optional<RolloutRun>> RolloutFiles::load() const {
  Result<std::optional<RolloutRun>> read = read_rollout_run(checkpoint_);
  if (!read) return read;
  const std::optional<RolloutRun>& run = *read;
  if (run && run->machine != machine()) return std::optional<RolloutRun>();
  return read;
}

Result<void> RolloutFiles::save(const RolloutRun& run) const {
  return write_pinned_file(rollout_run_path(checkpoint_), run.encode());
}

Result<bool> RolloutFiles::has_checkpoint() const {
  const Result<std::optional<std::string>> bytes = read_pinned_checkpoint(checkpoint_);
  if (!bytes) return bytes.error();
  return !bytes->value_or("").empty();
}

Result<void> RolloutFiles::remove_checkpoint() const {
  std::error_code failure;
  std::filesystem::remove(checkpoint_, failure);
  if (!failure) return {};
  return Error{Errc::io, "cannot remove " + checkpoint_.string() + ": " + failure.message()};
}

bool is_rollout_checkpoint(const std::filesystem::path& path) {
  return path.filename().string().starts_with(kRolloutFilePrefix);
}

Result<void> check_rollout_under_way(const std::filesystem::path& checkpoint) {
  const Result<std::optional<RolloutRun>> read = read_rollout_run(checkpoint);
  if (!read) return read.error();
  const std::optional<RolloutRun>& run = *read;
  if (run && run->phase < RolloutRun::Phase::ending) return {};
  return Error{Errc::not_held, "the host's run is over, so its checkpoint is out of reach"};
}

}  // namespace conclave::runner
