#include "conclave/render/rules.h"

#include <algorithm>
#include <cctype>
#include <cstring>

#include "conclave/base/bytes.h"
#include "conclave/base/text/format.h"
#include "conclave/base/text/numbers.h"
#include "conclave/session/fields.h"

namespace conclave::render {
namespace {

// Limits the newly missing keys, because each needs a search through the old file.
constexpr int kNewlyMissingMax = 1000;
constexpr std::size_t kMissingLinesBytesMax = std::size_t{64} << 20;  // summed over missing keys

enum class OldLine : std::uint8_t { none, without_value, with_value };

// Whether the text has a letter or digit. Blanks and punctuation alone cannot identify a line.
bool has_word(std::string_view text) {
  return std::ranges::any_of(text, [](unsigned char c) { return c >= 0x80 || std::isalnum(c); });
}

// Looks for `line`, which lacks a value, in the old file. `before` is the part of `line` that
// precedes the value. Each line in `old_lines` must have a newline before and after it.
OldLine line_in(const std::string& old_lines, const std::string& line, const std::string& before) {
  // Unlike find(), memmem() takes linear time.
  const auto has = [&old_lines](const std::string& text) {
    return ::memmem(old_lines.data(), old_lines.size(), text.data(), text.size()) != nullptr;
  };
  if (!has_word(before)) {
    const std::string rest = line.substr(before.size());
    if (!has_word(rest) || !has(rest + "\n")) return OldLine::none;
    return has("\n" + line + "\n") ? OldLine::without_value : OldLine::with_value;
  }
  if (!has("\n" + before)) return OldLine::none;
  if (has("\n" + line + "\n")) return OldLine::without_value;
  // Later values on the line may have changed, so look for the separator right after `before`.
  const std::size_t next = line.find_first_not_of(" \t\"',;", before.size());
  const bool is_separated = next != std::string::npos && next > before.size();
  return is_separated && has("\n" + line.substr(0, next + 1)) ? OldLine::without_value
                                                              : OldLine::with_value;
}

}  // namespace

std::string Record::encode() const {
  session::Fields fields;
  int number = 0;
  const auto add = [&](const char* kind, const std::string& text) {
    fields.set(kind + std::to_string(++number), text);
  };
  for (const Digest digest : digests) add("digest.", hex(digest));
  for (const std::string& name : present_keys) add("had.", name);
  for (const std::string& name : missing_keys) add("lacked.", name);
  for (const auto& [name, has_items] : lists) add(has_items ? "list." : "empty.", name);
  return fields.encode();
}

Record Record::decode(std::string_view text) {
  Record record;
  const auto fields = session::Fields::decode(text);
  if (!fields) return record;
  for (const auto& [number, digits] : fields->below("digest.")) {
    record.digests.insert(leading_integer<Digest>(digits, 16));
  }
  for (const auto& [number, name] : fields->below("had.")) record.present_keys.insert(name);
  for (const auto& [number, name] : fields->below("lacked.")) record.missing_keys.insert(name);
  for (const auto& [number, name] : fields->below("list.")) record.lists[name] = true;
  for (const auto& [number, name] : fields->below("empty.")) record.lists[name] = false;
  return record;
}

Result<void> check_enough(const RenderInput& input, std::int64_t min) {
  const auto too_few = [min](std::int64_t count, const std::string& what) {
    return Error{Errc::refused, formatted("only {} {}, and --min is {}", count, what, min)};
  };
  if (!input.view && input.keys != nullptr && std::ssize(*input.keys) < min) {
    return too_few(std::ssize(*input.keys), "keys begin with \"" + input.prefix + "\"");
  }
  if (!input.view || min == 0) return {};
  std::int64_t all = 0;
  for (const auto& [name, service] : input.view->services()) {
    all += std::ssize(service->available());
  }
  if (input.services.empty() && all < min) return too_few(all, "instances get requests");
  for (const std::string& name : input.services) {
    const std::int64_t count = std::ssize(input.view->service(name)->available());
    if (count < min) return too_few(count, "instances of " + name + " get requests");
  }
  return {};
}

Result<void> check_values(const Filled& filled, const std::optional<std::string>& old,
                          const Record& record) {
  if (filled.missing_keys.empty() || old == filled.text) return {};
  const std::string text = old.value_or("");
  const bool is_recorded = !text.empty() && record.digests.contains(digest_of(text));
  const bool loses_all = is_recorded && !record.present_keys.empty() && filled.present_keys.empty();
  const bool loses_some =
      is_recorded && !std::ranges::includes(filled.present_keys, record.present_keys);
  int newly_missing = 0;
  std::size_t line_bytes = 0;
  std::string old_lines = "\n" + text + "\n";
  std::ranges::replace(old_lines, '\r', '\n');
  for (const auto& [name, missing] : filled.missing_keys) {
    if (is_recorded && record.missing_keys.contains(name)) continue;
    if (++newly_missing > kNewlyMissingMax)
      return Error{Errc::refused,
                   "over 1000 keys are missing; if that is meant, give --allow-missing"};
    line_bytes += missing.line_end - missing.line_begin;
    if (line_bytes > kMissingLinesBytesMax)
      return Error{
          Errc::refused,
          "the lines with missing keys exceed 64 MiB; if that is meant, give --allow-missing"};
    std::string whole =
        filled.text.substr(missing.line_begin, missing.line_end - missing.line_begin);
    std::ranges::replace(whole, '\r', '\n');
    const std::string before = whole.substr(0, missing.at - missing.line_begin);
    const OldLine line = !text.empty() && record.present_keys.contains(name)
                             ? OldLine::with_value
                             : line_in(old_lines, whole, before);
    if (line == OldLine::without_value) continue;
    const bool may_be_typo = loses_all || (loses_some && !has_word(before));
    if (line == OldLine::none && !may_be_typo) continue;
    std::string why = formatted("value.{} in line {}", name, missing.template_line);
    why += " of the template has no key";
    if (line == OldLine::with_value) why += ", and the file has a value there";
    why += "; if it may be absent, ask with {{#value." + name + "}}, or give --allow-missing";
    return Error{Errc::refused, std::move(why)};
  }
  return {};
}

Result<void> check_lists(const Filled& filled, const std::optional<std::string>& old,
                         const Record& record) {
  if (!old || old->empty() || *old == filled.text) return {};
  if (record.digests.empty() && record.lists.empty()) return {};
  const auto has_items = [](const auto& list) { return list.second; };
  const bool loses_items = record.lists.empty()
                               ? std::ranges::none_of(filled.lists, has_items)
                               : std::ranges::any_of(record.lists, [&](const auto& list) {
                                   return list.second && !filled.lists.contains(list.first);
                                 });
  for (const auto& list : filled.lists) {
    if (!loses_items || has_items(list) || record.lists.contains(list.first)) continue;
    return Error{Errc::refused,
                 "there is no " + list.first +
                     "; if that is no typo, give --allow-missing to replace the file"};
  }
  return {};
}

Result<void> check_template(const Template& text, const std::optional<std::string>& old,
                            const Values& values) {
  // A final section can be disabled by --set, which would look like a truncated template.
  if (text.uses_store() || text.ends_with_section() || !old) return {};
  // A file that was being saved during a crash may end with zeros.
  const auto content_of = [](std::string all) {
    all.erase(all.find_last_not_of(std::string_view(" \t\r\n{\0", 6)) + 1);
    return all;
  };
  const Result<Filled> filled = text.fill({.values = values});
  if (!filled) return filled.error();
  const std::string made = content_of(filled->text);
  const std::string before = content_of(*old);
  if (made == before || !old->starts_with(made)) return {};
  // A shorter --set value in the last line also yields a prefix of the old file, so allow that.
  const bool has_tags = !text.warnings({}).empty();
  if (has_tags && before.find('\n', made.size()) == std::string::npos) return {};
  return Error{Errc::invalid_argument,
               std::string(made.empty() ? "it is empty" : "it seems to be cut off") +
                   ", and the file would lose its text; if that is meant, remove the file first"};
}

bool needs_backup(const std::string& text, const std::optional<std::string>& old,
                  const Record& record) {
  return old && !old->empty() && *old != text && !record.digests.contains(digest_of(*old));
}

Reload after_exec(Reload before, const Result<void>& outcome) {
  if (outcome) return {.is_done = !before.may_be_late};
  const Errc code = outcome.error().code;
  const bool was_ended = code == Errc::timed_out || code == Errc::cancelled;
  return {.may_be_late = before.may_be_late || was_ended};
}

}  // namespace conclave::render
