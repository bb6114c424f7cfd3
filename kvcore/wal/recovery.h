#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "conclave/base/result.h"
#include "conclave/raft/types.h"
#include "conclave/wal/disk.h"
#include "conclave/wal/format.h"

namespace conclave::wal {

// The contents of a directory's segments, read without changing a byte.
struct Recovery {
  struct Segment {
    std::uint64_t id = 0;
    raft::Index max_index = 0;  // the highest index in it that was not overwritten
    std::uint64_t file_bytes = 0;
  };
  std::vector<Segment> segments;  // without gaps; empty if there is no log yet
  // Segment files that were only prepared, or whose first write was torn.
  std::vector<std::uint64_t> not_started;

  std::string metadata;
  raft::HardState hard_state;
  raft::Index previous_index = 0;
  raft::Term previous_term = 0;
  std::vector<raft::Entry> entries;

  Position end;                  // the position after the last good record
  std::uint32_t chain = 0;       // the CRC of the last good record
  std::uint64_t last_batch = 0;  // the offset of the last batch in the last segment
  std::string tail;              // the last segment's bytes from last_batch on
  bool closed = false;           // the last record is a closing mark

  raft::Index last_index() const { return entries.empty() ? previous_index : entries.back().index; }
};

// Errors: see Log::open().
Result<Recovery> read_log(Disk& disk, const std::string& directory,
                          std::optional<raft::Index> applied_index);

// Reads only Options::metadata, and changes nothing. Empty if no segment in `directory` has a valid
// header. The directory must exist. Errors: Errc::refused: a later version wrote it; Errc::io.
Result<std::optional<std::string>> read_metadata(Disk& disk, const std::string& directory);

// "00000000000000ff.log"
std::string segment_name(std::uint64_t id);

}  // namespace conclave::wal
