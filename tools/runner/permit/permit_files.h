#pragma once

#include <filesystem>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "conclave/base/crc32c.h"
#include "conclave/base/result.h"
#include "conclave/runner/permit/host.h"
#include "conclave/session/fields.h"

namespace conclave::runner {

// Encodes `fields` with a checksum, so that a truncated record is never written back to the store.
inline std::string with_checksum(const session::Fields& fields) {
  const std::string text = fields.encode();
  return "crc32c=" + std::to_string(crc32c(text)) + "\n" + text;
}
// Decodes the result of with_checksum(). Returns nullopt if the text is damaged.
inline std::optional<session::Fields> verified_fields(std::string_view text) {
  std::optional<session::Fields> fields = session::Fields::decode(text);
  if (!fields || fields->number("crc32c", -1) != crc32c(text.substr(text.find('\n') + 1))) {
    return std::nullopt;
  }
  return fields;
}

// Manages a host's local files for one permit. STEM.run holds the record, a PinnedRun or a
// RolloutRun. STEM.checkpoint holds the command's checkpoint. `disk` must outlive this object.
class PermitFiles {
 public:
  PermitFiles(Disk& disk, std::string stem) : disk_(&disk), stem_(std::move(stem)) {}

  const std::string& stem() const { return stem_; }
  std::string run_name() const { return stem_ + ".run"; }
  std::filesystem::path checkpoint_path() const { return disk_->path_of(checkpoint_name()); }

  // Reads the record, or returns nullopt if there is none. Errors: io, corrupt.
  template <class Run>
  Result<std::optional<Run>> load() const {
    const Result<std::optional<std::string>> text = disk_->read(run_name());
    if (!text) return text.error();
    const std::optional<std::string>& found = *text;
    if (!found) return std::optional<Run>();
    if (std::optional<Run> run = Run::decode(*found)) return run;
    return Error{Errc::corrupt, disk_->path_of(run_name()).string() +
                                    " is damaged: delete it to go by the store alone"};
  }
  Result<void> save(const std::string& record) const { return disk_->write(run_name(), record); }
  // Removes both files, the record first. A record without its checkpoint would restart the work.
  Result<void> remove() const {
    const Result<void> removed = disk_->remove(run_name());
    return removed ? remove_checkpoint() : removed;
  }

  Result<std::optional<std::string>> checkpoint() const { return disk_->read(checkpoint_name()); }
  Result<void> save_checkpoint(std::string_view bytes) const {
    return disk_->write(checkpoint_name(), bytes);
  }
  Result<void> remove_checkpoint() const { return disk_->remove(checkpoint_name()); }

  // The file STEM.asked marks that the store may have granted a permit that STEM.run does not show.
  // Write errors are ignored, because saving STEM.run would fail too, which releases the permit.
  void open_request() const { static_cast<void>(disk_->write(stem_ + ".asked", "")); }
  void close_request() const { static_cast<void>(disk_->remove(stem_ + ".asked")); }
  bool has_open_request() const {
    const Result<std::optional<std::string>> file = disk_->read(stem_ + ".asked");
    return file && file->has_value();
  }

 private:
  std::string checkpoint_name() const { return stem_ + ".checkpoint"; }

  Disk* disk_;
  std::string stem_;
};

}  // namespace conclave::runner
