#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "conclave/base/result.h"

namespace conclave::replica {

// Knows which revision was the newest at a given cluster time. It is replicated state, so that a
// new leader knows the age of the history, also after a restart.
//
// Caveat: it keeps only some moments, at least ten seconds apart and fewer for the distant past, so
// that a year takes some hundred of them. The revision that it returns is never younger than asked
// for, and up to about a tenth older.
class RevisionTimes {
 public:
  // Called after each entry with its timestamp and the newest revision. Neither ever falls.
  void note(std::int64_t time_ms, std::int64_t revision);
  // Forgets older revisions, which are compacted.
  void forget_before(std::int64_t revision);

  // The newest revision known to exist at this time; 0: none is known.
  std::int64_t at(std::int64_t time_ms) const;

  // Returns the record to be stored, if it changed since the last call.
  std::optional<std::string> take_write();
  std::string encode() const;
  // Errc::corrupt: the record was not written by encode(), or is damaged. Errc::refused: it has an
  // unknown version.
  Result<void> restore(std::string_view stored);

 private:
  struct Moment {
    std::int64_t time_ms;
    std::int64_t revision;  // became the newest then
  };
  void thin_out();

  std::vector<Moment> moments_;  // ascending in both; the last one is always exact
  bool changed_ = false;
};

}  // namespace conclave::replica
