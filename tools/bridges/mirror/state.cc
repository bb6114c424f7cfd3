#include "conclave/mirror/state.h"

#include <algorithm>

#include "conclave/base/bytes.h"
#include "conclave/base/text/numbers.h"
#include "conclave/base/text/split.h"
#include "conclave/session/fields.h"

namespace conclave::mirror {
namespace {

std::uint64_t from_hex(std::string_view text) {
  return leading_integer<std::uint64_t>(text, 16);
}

void set_digests(session::Fields& fields, const char* name, const std::set<Digest>& digests) {
  if (!digests.empty()) fields.set(name, text_of_digests(digests));
}

std::string text_of_witnesses(const std::vector<Witness>& witnesses) {
  std::string text;
  for (const Witness& witness : witnesses) {
    text += hex(witness.name) + ":" + hex(static_cast<std::uint64_t>(witness.created)) + " ";
  }
  return text;
}

std::vector<Witness> witnesses_in(std::string_view text) {
  std::vector<Witness> witnesses;
  while (!text.empty()) {
    std::string_view witness = take_until(text, ' ');
    const Digest name = from_hex(take_until(witness, ':'));
    witnesses.push_back({name, static_cast<std::int64_t>(from_hex(witness))});
  }
  return witnesses;
}

}  // namespace

std::string text_of_digests(const std::set<Digest>& digests) {
  std::string text;
  for (const Digest digest : digests) text += (text.empty() ? "" : " ") + hex(digest);
  return text;
}

std::set<Digest> digests_in(std::string_view text) {
  std::set<Digest> digests;
  while (!text.empty()) digests.insert(from_hex(take_until(text, ' ')));
  return digests;
}

std::uint64_t MirrorState::nonce() const {
  return from_hex(writer);
}

bool MirrorState::is_foreign(std::string_view name) const {
  const Digest digest = digest_of(name);
  return foreign.contains(digest) || (foreign_list && foreign_list->contains(digest));
}

void MirrorState::record_kept(const std::set<std::string>& names, std::size_t names_max,
                              bool forgets_earlier) {
  if (forgets_earlier) {
    has_kept = false;
    kept.clear();
  }
  const bool is_listed = !has_kept || !kept.empty();
  has_kept = has_kept || !names.empty();
  if (is_listed && names.size() <= names_max) {
    for (const std::string& name : names) kept.insert(digest_of(name));
  } else {
    kept.clear();
  }
}

std::string MirrorState::encode() const {
  session::Fields fields;
  const auto set_unless_0 = [&fields](const char* name, std::int64_t number) {
    if (number != 0) fields.set(name, number);
  };
  fields.set("cluster", static_cast<std::int64_t>(origin.cluster_id));
  if (origin.prefix) fields.set("prefix", *origin.prefix);
  fields.set("revision", is_complete ? point.revision : 0);
  set_unless_0("towards", is_complete ? 0 : point.revision);
  if (point.fingerprint) fields.set("fingerprint", hex(*point.fingerprint));
  if (!point.witnesses.empty()) {
    // A state with `lacks_witnesses` stores only these two fields, and not the whole list.
    fields.set("youngest", hex(point.witnesses.front().name));
    fields.set("youngest_created", point.witnesses.front().created);
    if (!point.lacks_witnesses) fields.set("witnesses", text_of_witnesses(point.witnesses));
  }
  set_digests(fields, "kept", kept);
  set_unless_0("has_kept", has_kept ? 1 : 0);
  if (own_sum) fields.set("own_sum", hex(*own_sum));
  set_digests(fields, "others", foreign);
  if (foreign_list_digest != 0) fields.set("many_others", hex(foreign_list_digest));
  // Rename the field, or an older mirror that ignores the list would claim the foreign keys.
  set_unless_0(foreign_list_digest != 0 ? "many_listed_at" : "listed_at", listed_at);
  set_digests(fields, "behind", pending);
  set_unless_0("written_at", written_at);
  if (!writer.empty()) fields.set("writer", writer);
  set_unless_0("follows", follows ? 1 : 0);
  set_digests(fields, "via", upstream);
  return fields.encode();
}

MirrorState MirrorState::decode(std::string_view text) {
  MirrorState state;
  const auto decoded = session::Fields::decode(text);
  if (!decoded) return state;
  const session::Fields& fields = *decoded;
  const auto number = [&fields](const char* name) { return fields.number(name).value_or(0); };
  state.origin.cluster_id = static_cast<std::uint64_t>(number("cluster"));
  if (fields.has("prefix")) state.origin.prefix = fields.text("prefix");
  state.is_complete = number("revision") > 0;
  state.point.revision = std::max<std::int64_t>({0, number("revision"), number("towards")});
  if (fields.has("fingerprint")) state.point.fingerprint = from_hex(fields.text("fingerprint"));
  state.point.witnesses = witnesses_in(fields.text("witnesses"));
  state.point.lacks_witnesses = !state.point.fingerprint;
  if (state.point.witnesses.empty() && fields.has("youngest")) {
    state.point.witnesses.push_back(
        {from_hex(fields.text("youngest")), number("youngest_created")});
    state.point.lacks_witnesses = true;
  }
  state.kept = digests_in(fields.text("kept"));
  state.has_kept = number("has_kept") != 0;
  if (fields.has("own_sum")) state.own_sum = from_hex(fields.text("own_sum"));
  state.foreign = digests_in(fields.text("others"));
  state.foreign_list_digest = from_hex(fields.text("many_others"));
  state.listed_at = number(state.foreign_list_digest != 0 ? "many_listed_at" : "listed_at");
  state.pending = digests_in(fields.text("behind"));
  state.written_at = number("written_at");
  state.writer = fields.text("writer");
  state.follows = number("follows") != 0;
  state.upstream = digests_in(fields.text("via"));
  return state;
}

std::optional<std::string> MirrorState::other_than(const MirrorOrigin& wanted) const {
  if (origin.prefix && wanted.prefix && *origin.prefix != *wanted.prefix) {
    return origin.prefix->empty() ? "a copy of all keys" : "a copy of " + *origin.prefix;
  }
  if (origin.cluster_id == 0 || wanted.cluster_id == 0) return std::nullopt;
  if (origin.cluster_id == wanted.cluster_id) return std::nullopt;
  return "a copy of another cluster, " + hex(origin.cluster_id);
}

}  // namespace conclave::mirror
