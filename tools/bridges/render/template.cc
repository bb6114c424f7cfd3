#include "conclave/render/template.h"

#include <algorithm>
#include <cassert>
#include <optional>
#include <sstream>
#include <vector>

#include <kainjow/mustache.hpp>

#include "conclave/base/text/input.h"
#include "conclave/base/text/numbers.h"
#include "conclave/render/template_part.h"

// We use only the Mustache library's parser. Its renderer would treat a mistyped name as empty
// text, and would need a copy of all data for each change.
namespace conclave::render {

namespace {

namespace mustache = kainjow::mustache;
using Part = Template::Part;

// Limits the nesting of sections, because the parser and the code below are recursive.
constexpr std::size_t kDepthMax = 100;
constexpr std::size_t kWarningsMax = 20;
constexpr std::string_view kJsonWord = "json ";

Type item_of(Type list) {
  if (list == Type::services) return Type::service;
  if (list == Type::instances || list == Type::shares) return Type::instance;
  if (list == Type::tags) return Type::tag;
  return list == Type::keys ? Type::key : list;
}

bool needs_member(Type type) {
  return type == Type::service_by_name || type == Type::tag_by_name;
}

// Returns the position of the first section nested deeper than kDepthMax. The library has no depth
// limit, so this scans the tags first. All other errors are left to the library.
std::optional<std::size_t> too_deep_section(std::string_view text) {
  std::string open = "{{";
  std::string close = "}}";
  std::size_t depth = 0;
  for (std::size_t at = text.find(open); at != std::string_view::npos; at = text.find(open, at)) {
    const bool is_triple = open == "{{" && close == "}}" && text.substr(at).starts_with("{{{");
    const std::size_t begin = at + open.size() + (is_triple ? 1 : 0);
    const std::size_t end = text.find(is_triple ? "}}}" : close, begin);
    if (end == std::string_view::npos) break;
    at = end + close.size() + (is_triple ? 1 : 0);
    const std::string tag = mustache::trim(std::string(text.substr(begin, end - begin)));
    if (tag.starts_with('=')) std::istringstream(tag.substr(1, tag.size() - 2)) >> open >> close;
    if (is_triple) continue;
    if (tag.starts_with('/') && depth > 0) --depth;
    if (tag.starts_with('#') || tag.starts_with('^')) ++depth;
    if (depth > kDepthMax) return begin;
  }
  return std::nullopt;
}

// Turns the library's tree into ours, and checks each name against the sections around it.
class Reader {
 public:
  Reader(std::string_view text, Template::Data data) : data_(data) {
    for (std::size_t i = 0; i < text.size(); ++i) {
      const bool is_lone_cr = text[i] == '\r' && text.substr(i + 1, 1) != "\n";
      if (text[i] == '\n' || is_lone_cr) line_ends_.push_back(i);
    }
  }

  int line_of(std::size_t position) const {
    return 1 +
           static_cast<int>(std::ranges::lower_bound(line_ends_, position) - line_ends_.begin());
  }

  Result<void> read(const mustache::component<std::string>& from, Part& into) {
    for (const auto& child : from.children) {
      if (child.is_newline()) {
        into.parts.push_back({Part::Kind::line_end, child.text});
      } else if (!child.is_text()) {
        if (Result<void> good = read_tag(child, into); !good) return good;
      } else if (!into.parts.empty() && into.parts.back().kind == Part::Kind::text) {
        into.parts.back().text += child.text;
      } else {
        into.parts.push_back({Part::Kind::text, child.text});
      }
    }
    return {};
  }

 private:
  Result<void> read_tag(const mustache::component<std::string>& from, Part& into) {
    using enum mustache::tag_type;
    const mustache::tag_type tag = from.tag.type;
    if (tag == comment || tag == set_delimiter) return {};
    Part part{Part::Kind::variable, from.tag.name, line_of(from.position)};
    if (tag == partial) return error_at(part.line, "a template cannot include another one");
    if (tag == section_begin) part.kind = Part::Kind::section;
    if (tag == section_begin_inverted) part.kind = Part::Kind::inverted;
    if (part.kind == Part::Kind::variable && part.text.starts_with(kJsonWord)) {
      part.is_json = true;
      part.text.erase(0, part.text.find_first_not_of(' ', kJsonWord.size()));
    }
    const std::size_t dot = part.text.find('.');
    if (dot != std::string::npos) part.member = part.text.substr(dot + 1);
    for (const Field& field : fields()) {
      const bool fits = dot == std::string::npos ? !needs_member(field.type)
                                                 : has_members(field) && !part.member.empty();
      if (!fits || field.name != part.text.substr(0, dot) || !has(field)) continue;
      part.fields.push_back(&field);
      if (field.owner == Type::root && field.name != "set") into.uses_outer_scope = true;
    }
    const std::optional<Type> type = type_of(part);
    if (!type) return error_at(part.line, "there is no name " + tag_text(part) + hint());
    if (part.kind == Part::Kind::variable) {
      if (*type != Type::text && *type != Type::tag && *type != Type::absent) {
        return error_at(part.line, tag_text(part) + " is no text; it can only begin a section");
      }
    } else {
      scopes_.push_back(part.kind == Part::Kind::section ? item_of(*type) : Type::no);
      Result<void> good = read(from, part);
      scopes_.pop_back();
      if (!good) return good;
      into.uses_outer_scope = into.uses_outer_scope || part.uses_outer_scope;
    }
    into.parts.push_back(std::move(part));
    return {};
  }

  bool has(const Field& field) const {
    return data_ != Template::Data::keys || !field.name.starts_with("service");
  }
  static bool has_members(const Field& field) {
    return field.type == Type::object || needs_member(field.type);
  }

  // Returns the tag's type: Type::absent if it depends on the data, or nullopt for an invalid name.
  std::optional<Type> type_of(const Part& part) const {
    if (part.text == ".") {
      return *std::find_if(scopes_.rbegin(), scopes_.rend(), [](Type s) { return s != Type::no; });
    }
    bool is_open = false;
    for (auto type = scopes_.rbegin(); type != scopes_.rend(); ++type) {
      is_open = is_open || *type == Type::object || *type == Type::absent;
      const auto field = std::ranges::find(part.fields, *type, &Field::owner);
      if (field == part.fields.end()) continue;
      if ((*field)->type == Type::service_by_name) return Type::service;
      if ((*field)->type == Type::tag_by_name) return Type::flag;
      const bool is_sure = part.member.empty() && !(is_open && part.kind == Part::Kind::variable);
      return is_sure ? (*field)->type : Type::absent;
    }
    return is_open && !part.text.empty() ? std::optional(Type::absent) : std::nullopt;
  }

  std::string hint() const {
    std::string names;
    for (const Field& field : fields()) {
      if (!has(field) || !std::ranges::contains(scopes_, field.owner)) continue;
      const std::string name = " " + std::string(field.name);
      if (names.find(name + ",") != std::string::npos) continue;
      names += name + (has_members(field) ? ".NAME," : ",");
    }
    names.pop_back();
    return " here, only" + names;
  }

  const Template::Data data_;
  std::vector<std::size_t> line_ends_;
  std::vector<Type> scopes_{Type::root};
};

// Collects the inserted set.NAME tags that lack a value, except in sections that are skipped.
void collect_unset(const Part& section, const Values& values, std::map<std::string, int>& lines) {
  for (const Part& part : section.parts) {
    const bool is_unset =
        part.text.starts_with("set.") && !part.fields.empty() &&
        member_of({.type = Type::object, .values = &values}, part.member).type == Type::absent;
    if (is_unset && part.kind == Part::Kind::variable) lines.try_emplace(tag_text(part), part.line);
    if (!is_unset || part.kind == Part::Kind::inverted) collect_unset(part, values, lines);
  }
}

bool has_tag_for_store(const Part& section) {
  return std::ranges::any_of(section.parts, [](const Part& part) {
    if (part.kind == Part::Kind::text || part.kind == Part::Kind::line_end) return false;
    return (!part.text.starts_with("set.") && part.text != ".") || has_tag_for_store(part);
  });
}

}  // namespace

std::vector<std::string> Template::warnings(const Values& values) const {
  std::map<std::string, int> lines;
  collect_unset(*root_, values, lines);
  std::vector<std::string> warnings;
  warnings.reserve(lines.size());
  for (const auto& [name, line] : lines) {
    if (warnings.size() == kWarningsMax) break;
    warnings.push_back(error_at(line, "--set does not give " + name + ", so it is empty").message);
  }
  return warnings;
}

bool Template::uses_store() const {
  return has_tag_for_store(*root_);
}

bool Template::ends_with_section() const {
  const auto last = std::find_if(root_->parts.rbegin(), root_->parts.rend(), [](const Part& part) {
    return part.text.find_first_not_of(" \t\r\n") != std::string::npos;
  });
  return last != root_->parts.rend() &&
         (last->kind == Part::Kind::section || last->kind == Part::Kind::inverted);
}

Result<Template> Template::parse(std::string_view text, Data data) {
  if (text.starts_with("\xff\xfe") || text.starts_with("\xfe\xff") ||
      text.find(std::string_view("{\0{\0", 4)) != std::string_view::npos) {
    return Error{Errc::invalid_argument, "it is in UTF-16; save it as UTF-8"};
  }
  // Editors add a byte order mark, which gateways would treat as part of the first word.
  if (text.starts_with(kByteOrderMark)) text.remove_prefix(kByteOrderMark.size());
  Reader reader(text, data);
  if (const std::optional<std::size_t> position = too_deep_section(text)) {
    return error_at(reader.line_of(*position), "sections are nested too deeply, over 100 levels");
  }
  mustache::context<std::string> no_data;
  mustache::context_internal<std::string> context(no_data);
  mustache::component<std::string> parsed;
  std::string error;
  const mustache::parser<std::string> parser(std::string(text), context, parsed, error);
  if (!error.empty()) {
    // Each of the library's messages ends with " at " and the number of a byte.
    const std::size_t at = std::min(error.rfind(" at "), error.size() - 4);
    const auto position = leading_integer<std::size_t>(error.substr(at + 4));
    return error_at(reader.line_of(position), error.substr(0, at));
  }
  auto root = std::make_shared<Part>();
  if (Result<void> good = reader.read(parsed, *root); !good) return good.error();
  return Template(std::move(root));
}

}  // namespace conclave::render
