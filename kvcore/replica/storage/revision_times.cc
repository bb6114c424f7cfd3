#include "conclave/replica/storage/revision_times.h"

#include <algorithm>
#include <utility>

#include "conclave/base/bytes.h"

namespace conclave::replica {
namespace {

constexpr std::int64_t kSpacingMs = 10'000;
constexpr std::int64_t kPartsOfAge = 10;  // a moment may be off by this part of its age

// times = version *( time revision )   ; 1, and 8 bytes each, little-endian
constexpr std::uint8_t kTimesVersion = 1;

}  // namespace

void RevisionTimes::note(std::int64_t time_ms, std::int64_t revision) {
  if (!moments_.empty() && moments_.back().revision == revision) return;
  // Overwrite the newest sample while the one before it is less than kSpacingMs old.
  const std::size_t count = moments_.size();
  if (count > 1 && time_ms - moments_[count - 2].time_ms < kSpacingMs) {
    moments_.back() = {time_ms, revision};
  } else {
    moments_.push_back({time_ms, revision});
    thin_out();
  }
  changed_ = true;
}

void RevisionTimes::thin_out() {
  const std::int64_t now_ms = moments_.back().time_ms;
  std::vector<Moment> kept;
  for (std::size_t i = 0; i < moments_.size(); ++i) {
    const bool between = !kept.empty() && i + 1 < moments_.size();
    if (between) {
      const std::int64_t next_ms = moments_[i + 1].time_ms;
      if (next_ms - kept.back().time_ms <= (now_ms - next_ms) / kPartsOfAge) continue;
    }
    kept.push_back(moments_[i]);
  }
  moments_ = std::move(kept);
}

void RevisionTimes::forget_before(std::int64_t revision) {
  if (std::erase_if(moments_, [&](const Moment& each) { return each.revision < revision; }) > 0) {
    changed_ = true;
  }
}

std::int64_t RevisionTimes::at(std::int64_t time_ms) const {
  const auto after = std::ranges::upper_bound(moments_, time_ms, {}, &Moment::time_ms);
  return after == moments_.begin() ? 0 : std::prev(after)->revision;
}

std::optional<std::string> RevisionTimes::take_write() {
  if (!std::exchange(changed_, false)) return std::nullopt;
  return encode();
}

std::string RevisionTimes::encode() const {
  std::string stored;
  append_le(stored, kTimesVersion);
  for (const Moment& moment : moments_) {
    append_le(stored, moment.time_ms);
    append_le(stored, moment.revision);
  }
  return stored;
}

Result<void> RevisionTimes::restore(std::string_view stored) {
  ByteReader reader(stored);
  const auto version = reader.le<std::uint8_t>();
  if (!version) return Error{Errc::corrupt, "the stored times of revisions cannot be read"};
  if (*version != kTimesVersion) {
    return Error{Errc::refused, "the times of revisions are stored in version " +
                                    std::to_string(*version) +
                                    ", which this program does not know"};
  }
  while (!reader.rest().empty()) {
    const auto time_ms = reader.le<std::int64_t>();
    const auto revision = reader.le<std::int64_t>();
    const bool ascends = revision && (moments_.empty() || (moments_.back().time_ms <= *time_ms &&
                                                           moments_.back().revision < *revision));
    if (!ascends) return Error{Errc::corrupt, "the stored times of revisions cannot be read"};
    moments_.push_back({*time_ms, *revision});
  }
  return {};
}

}  // namespace conclave::replica
