#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "conclave/base/bytes.h"
#include "conclave/mirror/target.h"
#include "conclave/session/fields.h"

namespace conclave::cli {

// What a mirror stores at its target: the origin of the copy, and the revision that it has.
struct MirrorState {
  MirrorOrigin origin{};
  std::int64_t revision = 0;  // 0: in the middle of a change
  std::string writer{};       // the mirror, and the number of its transaction

  std::string encode() const {
    session::Fields fields;
    fields.set("cluster", static_cast<std::int64_t>(origin.cluster_id));
    if (origin.prefix) fields.set("prefix", *origin.prefix);
    fields.set("revision", revision);
    if (!writer.empty()) fields.set("writer", writer);
    return fields.encode();
  }
  // A malformed text gives an empty state.
  static MirrorState decode(std::string_view text) {
    MirrorState state;
    const auto fields = session::Fields::decode(text);
    if (!fields) return state;
    state.origin.cluster_id = static_cast<std::uint64_t>(fields->number("cluster").value_or(0));
    if (fields->has("prefix")) state.origin.prefix = fields->text("prefix");
    state.revision = fields->number("revision").value_or(0);
    return state;
  }

  // Describes the origin of the copy if it differs from `wanted`.
  std::optional<std::string> other_than(const MirrorOrigin& wanted) const {
    if (origin.prefix && wanted.prefix && *origin.prefix != *wanted.prefix) {
      return origin.prefix->empty() ? "a copy of all keys" : "a copy of " + *origin.prefix;
    }
    if (origin.cluster_id == 0 || wanted.cluster_id == 0) return std::nullopt;
    if (origin.cluster_id == wanted.cluster_id) return std::nullopt;
    return "a copy of another cluster, " + hex(origin.cluster_id);
  }
};

}  // namespace conclave::cli
