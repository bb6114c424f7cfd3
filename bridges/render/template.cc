#include "conclave/render/template.h"

#include <algorithm>
#include <cassert>
#include <charconv>
#include <optional>
#include <vector>

#include <kainjow/mustache.hpp>

#include "conclave/render/names.h"

// The library parses. It would also fill in, but it takes a wrong name for an empty text, and needs
// a copy of all data for each change.
namespace conclave::render {

struct Template::Part {
  enum class Kind : std::uint8_t { text, line_end, variable, section, inverted };
  Kind kind = Kind::text;
  std::string text{};  // of a tag, its name
  int line = 0;
  std::vector<const Field*> fields{};  // that the name may stand for, up to its first dot
  std::string member{};                // the name after its first dot
  std::vector<Part> parts{};
};

namespace {

namespace mustache = kainjow::mustache;
using Part = Template::Part;

// Both the parser and the code below descend by recursion.
constexpr std::size_t kDepthMax = 100;

Error wrong_at(int line, const std::string& what) {
  return {Errc::invalid_argument, "line " + std::to_string(line) + ": " + what};
}

std::string tag_text(const Part& part) {
  std::string name = part.text.substr(0, 60);
  std::ranges::replace_if(
      name, [](unsigned char c) { return c < 0x20; }, ' ');
  return "\"" + name + "\"";
}

Shape item_of(Shape list) {
  if (list == Shape::services) return Shape::service;
  if (list == Shape::instances) return Shape::instance;
  return list == Shape::keys ? Shape::key : list;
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
    const mustache::tag_type type = from.tag.type;
    if (type == comment || type == set_delimiter) return {};
    Part part{Part::Kind::variable, from.tag.name, line_of(from.position)};
    if (type == partial) return wrong_at(part.line, "a template cannot include another one");
    if (type == section_begin) part.kind = Part::Kind::section;
    if (type == section_begin_inverted) part.kind = Part::Kind::inverted;
    const std::size_t dot = part.text.find('.');
    if (dot != std::string::npos) part.member = part.text.substr(dot + 1);
    for (const Field& field : fields()) {
      const bool fits =
          dot == std::string::npos || (field.shape == Shape::object && !part.member.empty());
      if (fits && field.name == part.text.substr(0, dot) && has(field))
        part.fields.push_back(&field);
    }
    const std::optional<Shape> shape = shape_of(part);
    if (!shape) return wrong_at(part.line, "there is no name " + tag_text(part) + hint(part));
    if (part.kind == Part::Kind::variable) {
      if (*shape != Shape::text && *shape != Shape::absent) {
        return wrong_at(part.line, tag_text(part) + " is no text; it can only begin a section");
      }
    } else {
      if (around_.size() > kDepthMax) return wrong_at(part.line, "sections are nested too deeply");
      around_.push_back(part.kind == Part::Kind::section ? item_of(*shape) : Shape::no);
      Result<void> good = read(from, part);
      around_.pop_back();
      if (!good) return good;
    }
    into.parts.push_back(std::move(part));
    return {};
  }

  bool has(const Field& field) const {
    if (field.owner != Shape::root || field.name == "set") return true;
    return (field.name == "services") == (data_ == Template::Data::services);
  }

  // Shape::absent: only the data can tell. nullopt: they can never have the name.
  std::optional<Shape> shape_of(const Part& part) const {
    if (part.text == ".") {
      return *std::find_if(around_.rbegin(), around_.rend(),
                           [](Shape s) { return s != Shape::no; });
    }
    bool is_open = false;
    for (auto shape = around_.rbegin(); shape != around_.rend(); ++shape) {
      is_open = is_open || *shape == Shape::object || *shape == Shape::absent;
      const auto field = std::ranges::find(part.fields, *shape, &Field::owner);
      if (field == part.fields.end()) continue;
      const bool is_sure = part.member.empty() && !(is_open && part.kind == Part::Kind::variable);
      return is_sure ? (*field)->shape : Shape::absent;
    }
    return is_open && !part.text.empty() ? std::optional(Shape::absent) : std::nullopt;
  }

  std::string hint(const Part& part) const {
    const std::string head = part.text.substr(0, part.text.find('.'));
    const bool has_keys = data_ == Template::Data::keys;
    if (has_keys && head == "services") return " with --prefix";
    if (!has_keys && (head == "keys" || head == "value")) return " without --prefix";
    std::string names;
    for (const Field& field : fields()) {
      if (!has(field) || std::ranges::find(around_, field.owner) == around_.end()) continue;
      const std::string name = " " + std::string(field.name);
      if (names.find(name + ",") != std::string::npos) continue;
      names += name + (field.shape == Shape::object ? ".NAME," : ",");
    }
    names.pop_back();
    return " here, only" + names;
  }

  const Template::Data data_;
  std::vector<std::size_t> line_ends_;
  std::vector<Shape> around_{Shape::root};
};

class Filler {
 public:
  explicit Filler(const RenderInput& input) : input_(input) {}

  Result<Filled> fill(const Part& root) {
    const Datum all{.shape = Shape::root};
    write_within(root, all);
    end_line("");
    if (error_) return *error_;
    return std::move(filled_);
  }

 private:
  void write_within(const Part& section, const Datum& datum) {
    around_.push_back(&datum);
    write(section.parts);
    around_.pop_back();
  }

  void write(const std::vector<Part>& parts) {
    for (const Part& part : parts) {
      if (part.kind == Part::Kind::text) {
        filled_.text += part.text;
      } else if (part.kind == Part::Kind::line_end) {
        end_line(part.text);
      } else if (part.kind == Part::Kind::variable) {
        write_variable(part);
      } else {
        write_section(part);
      }
    }
  }

  // A line that has nothing but blanks and the tags of sections is left out.
  void end_line(std::string_view end) {
    std::string& text = filled_.text;
    for (Hole* hole : std::exchange(open_holes_, {})) hole->line = text.substr(line_begin_);
    const bool is_blank = text.find_first_not_of(" \t", line_begin_) == std::string::npos;
    if (std::exchange(line_has_section_, false) && is_blank) {
      text.resize(line_begin_);
    } else {
      text += end;
    }
    line_begin_ = text.size();
  }

  // `asked`: the name of the value in its object.
  Datum find(const Part& part, std::string* asked = nullptr) const {
    if (part.text == ".") return *around_.back();
    for (auto frame = around_.rbegin(); frame != around_.rend(); ++frame) {
      const Datum& owner = **frame;
      Datum found;
      if (owner.shape == Shape::object) {
        found = member_of(owner, part.text);
        if (asked != nullptr && owner.values == input_.keys) *asked = owner.text + part.text;
      }
      for (const Field* field : part.fields) {
        if (field->owner != owner.shape) continue;
        found = field->of(input_, owner);
        if (part.member.empty()) continue;
        if (asked != nullptr && field->name == "value") *asked = part.member;
        found = member_of(found, part.member);
      }
      if (found.shape != Shape::absent) return found;
    }
    return {};
  }

  // Whether the name is one of an object's, such as those of the metadata.
  bool may_be_absent(const Part& part) const {
    const auto has_it = [&part](const Datum* owner) {
      return owner->shape == Shape::object ||
             std::ranges::find(part.fields, owner->shape, &Field::owner) != part.fields.end();
    };
    return std::ranges::any_of(around_, has_it);
  }

  void write_variable(const Part& part) {
    std::string key;
    const Datum found = find(part, input_.keys != nullptr ? &key : nullptr);
    if (found.shape == Shape::text) {
      if (!key.empty() && found.values == input_.keys) filled_.had.insert(std::move(key));
      filled_.text += found.text;
    } else if (part.text.starts_with("set.")) {
      fail(part, "--set does not give " + tag_text(part) + "; a section can ask whether it does");
    } else if (!key.empty()) {
      const auto [hole, is_new] = filled_.lacked.try_emplace(
          key, Hole{.template_line = part.line, .before = filled_.text.substr(line_begin_)});
      if (is_new) open_holes_.push_back(&hole->second);
    } else if (!may_be_absent(part)) {
      fail(part, "there is no name " + tag_text(part) + " here");
    }
  }

  void write_section(const Part& part) {
    const Datum found = find(part);
    if (found.shape == Shape::absent && !may_be_absent(part)) {
      return fail(part, "there is no name " + tag_text(part) + " here");
    }
    bool is_empty = true;
    for_each_item(found, [&](const Datum& item) {
      is_empty = false;
      if (part.kind == Part::Kind::inverted) return false;
      line_has_section_ = true;
      write_within(part, item);
      line_has_section_ = true;
      return !error_;
    });
    if (part.kind != Part::Kind::inverted || !is_empty) return;
    line_has_section_ = true;
    write(part.parts);
    line_has_section_ = true;
  }

  // Ends when `visit` returns false.
  template <class Visit>
  void for_each_item(const Datum& list, const Visit& visit) const {
    if (list.shape == Shape::services) {
      for (std::string& name : service_names()) {
        if (!visit(Datum{.shape = Shape::service, .text = std::move(name)})) return;
      }
    } else if (list.shape == Shape::instances) {
      for (const InstancePointer& known : list.instances) {
        if (!visit(Datum{.shape = Shape::instance, .known = known.get()})) return;
      }
    } else if (list.shape == Shape::keys) {
      if (input_.keys == nullptr) return;
      for (const auto& [name, value] : *input_.keys) {
        if (!visit(Datum{.shape = Shape::key, .text = name, .value = &value})) return;
      }
    } else if (list.shape != Shape::absent && list.shape != Shape::no) {
      visit(list);
    }
  }

  std::vector<std::string> service_names() const {
    if (!input_.view) return {};
    std::vector<std::string> names = input_.services;
    if (!names.empty()) return names;
    for (const auto& [name, service] : input_.view->services()) names.push_back(name);
    std::ranges::sort(names);
    return names;
  }

  void fail(const Part& part, const std::string& what) {
    if (!error_) error_ = wrong_at(part.line, what);
  }

  const RenderInput& input_;
  std::vector<const Datum*> around_;
  Filled filled_;
  std::size_t line_begin_ = 0;
  bool line_has_section_ = false;
  std::vector<Hole*> open_holes_;  // on the present line
  std::optional<Error> error_;
};

}  // namespace

Result<Template> Template::parse(std::string_view text, Data data) {
  if (text.starts_with("\xff\xfe") || text.starts_with("\xfe\xff") ||
      text.find(std::string_view("{\0{\0", 4)) != std::string_view::npos) {
    return Error{Errc::invalid_argument, "it is in UTF-16; save it as UTF-8"};
  }
  // Editors add this mark unasked, and gateways take it for a part of the first word.
  if (text.starts_with("\xef\xbb\xbf")) text.remove_prefix(3);
  Reader reader(text, data);
  mustache::context<std::string> no_data;
  mustache::context_internal<std::string> context(no_data);
  mustache::component<std::string> parsed;
  std::string error;
  const mustache::parser<std::string> parser(std::string(text), context, parsed, error);
  if (!error.empty()) {
    // Each of the library's messages ends with " at " and the number of a byte.
    const std::size_t at = std::min(error.rfind(" at "), error.size() - 4);
    std::size_t position = 0;
    std::from_chars(error.data() + at + 4, error.data() + error.size(), position);
    error.resize(at);
    std::ranges::replace_if(
        error, [](unsigned char c) { return c < 0x20; }, ' ');
    return wrong_at(reader.line_of(position), error);
  }
  auto root = std::make_shared<Part>();
  if (Result<void> good = reader.read(parsed, *root); !good) return good.error();
  return Template(std::move(root));
}

Result<Filled> Template::fill(const RenderInput& input) const {
  return Filler(input).fill(*root_);
}

}  // namespace conclave::render
