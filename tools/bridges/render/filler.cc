#include <algorithm>
#include <optional>
#include <vector>

#include <nlohmann/json.hpp>

#include "conclave/base/text/input_limits.h"
#include "conclave/base/text/letter_case.h"
#include "conclave/render/template_part.h"

namespace conclave::render {
namespace {

using Part = Template::Part;

// Limits the iterations of sections, which multiply when nested, even if they write nothing.
constexpr std::size_t kRepeatsMax = 10'000'000;
// Each tag, text and line end is a step, and a long or deeply nested one counts as several.
constexpr std::size_t kStepsMax = 30'000'000;
constexpr std::size_t kBytesPerStep = 64;
constexpr std::size_t kScopesPerStep = 16;
constexpr std::size_t kSampledMax = 500;

std::string json_string(const std::string& text) {
  return nlohmann::json(text).dump(-1, ' ', false, nlohmann::json::error_handler_t::replace);
}

class Filler {
 public:
  Filler(const RenderInput& input, Template::Fragments* fragments)
      : input_(input), fragments_(fragments) {
    if (fragments != nullptr) old_fragments_ = std::exchange(*fragments, {});
  }

  Result<Filled> fill(const Part& root) {
    const Value all{.type = Type::root};
    write_within(root, all);
    end_line("");
    if (error_) return *error_;
    return std::move(filled_);
  }

 private:
  void write_within(const Part& section, const Value& value) {
    scopes_.push_back(&value);
    write(section.parts);
    scopes_.pop_back();
  }

  // Renders the section for one service, or reuses its cached text if nothing has changed.
  void write_service(const Part& section, const Value& service) {
    std::string& text = filled_.text;
    const std::size_t begin = text.size();
    // Skip the cache if end_line() may remove preceding blanks or record a missing value.
    const bool begins_line = line_begin_ == begin;
    const bool stands_alone =
        missing_on_line_.empty() && !section.uses_outer_scope && scopes_.size() == 1 &&
        (begins_line || text.find_first_not_of(" \t", line_begin_) != std::string::npos);
    if (fragments_ == nullptr || !stands_alone) return write_within(section, service);
    Template::Fragment fragment{input_.view->service(service.text)};
    for (const bool bit :
         {begins_line, service.is_first, service.is_last, service.has_case_collision}) {
      fragment.context_bits = fragment.context_bits * 2 + (bit ? 1 : 0);
    }
    auto old = old_fragments_.of_service.extract({&section, service.text});
    if (old && old.mapped().service == fragment.service &&
        old.mapped().context_bits == fragment.context_bits) {
      text += old.mapped().text;
      if (const auto line = old.mapped().last_line) line_begin_ = begin + *line;
      fragments_->of_service.insert(std::move(old));
      return;
    }
    write_within(section, service);
    if (error_) return;
    fragment.text = text.substr(begin);
    if (line_begin_ >= begin) fragment.last_line = line_begin_ - begin;
    fragments_->of_service.insert_or_assign({&section, service.text}, std::move(fragment));
  }

  void write(const std::vector<Part>& parts) {
    for (const Part& part : parts) {
      steps_ += (1 + (part.text.size() / kBytesPerStep)) * (1 + (scopes_.size() / kScopesPerStep));
      if (steps_ > kStepsMax) return fail(part, "the template takes over 30 million steps");
      if (part.kind == Part::Kind::text) {
        filled_.text += part.text;
      } else if (part.kind == Part::Kind::line_end) {
        end_line(part.text);
      } else if (part.kind == Part::Kind::variable) {
        write_variable(part);
      } else {
        write_section(part);
      }
      if (!error_ && filled_.text.size() > kInputBytesMax) {
        error_ = Error{Errc::invalid_argument, "the result is " + over_limit_text(kInputBytesMax)};
      }
      if (error_) return;
    }
  }

  // A line that has nothing but blanks and the tags of sections is left out.
  void end_line(std::string_view end) {
    std::string& text = filled_.text;
    const bool is_left_out = std::exchange(line_has_section_, false) &&
                             text.find_first_not_of(" \t", line_begin_) == std::string::npos;
    if (is_left_out) text.resize(line_begin_);
    for (MissingValue* missing : std::exchange(missing_on_line_, {})) {
      missing->at = std::min(missing->at, text.size());
      missing->line_end = text.size();
    }
    if (!is_left_out) text += end;
    line_begin_ = text.size();
  }

  // Looks up the tag's name. If the name refers to a key, `asked` receives the key's name.
  Value find(const Part& part, std::string* asked = nullptr) const {
    if (part.text == ".") return *scopes_.back();
    for (auto frame = scopes_.rbegin(); frame != scopes_.rend(); ++frame) {
      const Value& owner = **frame;
      Value found;
      if (owner.type == Type::object) {
        found = member_of(owner, part.text);
        if (asked != nullptr && owner.values == input_.keys) *asked = owner.text + part.text;
      }
      for (const Field* field : part.fields) {
        if (field->owner != owner.type) continue;
        found = field->of(input_, owner);
        if (part.member.empty()) continue;
        if (asked != nullptr && field->name == "value") *asked = part.member;
        found = member_of(found, part.member);
      }
      if (found.type != Type::absent) return found;
    }
    return {};
  }

  // Whether the name may be a member of an object, such as the metadata, and so may be absent.
  bool may_be_absent(const Part& part) const {
    const auto has_it = [&part](const Value* owner) {
      return owner->type == Type::object ||
             std::ranges::contains(part.fields, owner->type, &Field::owner);
    };
    return std::ranges::any_of(scopes_, has_it);
  }

  void write_variable(const Part& part) {
    std::string key;
    const Value found = find(part, &key);
    if (found.type == Type::text || found.type == Type::tag) {
      if (!key.empty() && found.values == input_.keys) filled_.present_keys.insert(std::move(key));
      filled_.text += part.is_json ? json_string(found.text) : found.text;
      return;
    }
    if (!key.empty()) {
      const MissingValue place{part.line, filled_.text.size(), line_begin_};
      const auto [missing, is_new] = filled_.missing_keys.try_emplace(key, place);
      if (is_new) missing_on_line_.push_back(&missing->second);
    } else if (!may_be_absent(part)) {
      fail(part, "there is no name " + tag_text(part) + " here");
    }
    if (part.is_json) filled_.text += json_string("");
  }

  void write_section(const Part& part) {
    const Value found = find(part);
    if (found.type == Type::absent && !may_be_absent(part)) {
      return fail(part, "there is no name " + tag_text(part) + " here");
    }
    if (found.type == Type::service && !is_selected(found.text)) {
      return fail(part, tag_text(part) + " is not among those of --service");
    }
    note_list(found);
    // Count the cost of copying or listing the value, which arises even if the section is skipped.
    steps_ += found.text.size() / kBytesPerStep;
    if (found.type == Type::shares) steps_ += found.instances.size();
    if (found.type == Type::services && input_.view) steps_ += input_.view->services().size();
    bool is_empty = true;
    for_each_item(found, [&](const Value& item) {
      is_empty = false;
      if (++repeats_ > kRepeatsMax) fail(part, "sections are repeated over 10 million times");
      if (part.kind == Part::Kind::inverted) return false;
      line_has_section_ = true;
      if (item.type == Type::service) {
        write_service(part, item);
      } else {
        write_within(part, item);
      }
      line_has_section_ = true;
      return !error_;
    });
    if (part.kind != Part::Kind::inverted || !is_empty) return;
    line_has_section_ = true;
    write(part.parts);
    line_has_section_ = true;
  }

  bool is_selected(const std::string& service) const {
    return input_.services.empty() || std::ranges::count(input_.services, service) > 0;
  }

  void note_list(const Value& list) {
    const auto note_service = [this](const std::string& name) {
      filled_.lists["instance of " + name + input_.selection] =
          !input_.view->service(name)->instances().empty();
    };
    if (list.type == Type::keys && input_.keys == nullptr) {
      filled_.lists["--prefix for the keys"] = false;
    } else if (list.type == Type::keys) {
      filled_.lists["key that begins with \"" + input_.prefix + "\""] = !input_.keys->empty();
    }
    if (!input_.view) return;
    if (list.type == Type::service) note_service(list.text);
    if (list.type != Type::services) return;
    for (const std::string& name : input_.services) note_service(name);
    if (input_.services.empty() && !input_.selection.empty()) {
      filled_.lists["instance" + input_.selection] = !input_.view->services().empty();
    }
  }

  // Calls `visit` for each item of `list`, until `visit` returns false.
  template <class Visit>
  void for_each_item(const Value& list, const Visit& visit) const {
    const auto each = [&visit](const auto& items, const auto& value_of) {
      std::size_t count = 0;
      for (const auto& item : items) {
        Value value = value_of(item);
        value.is_first = count == 0;
        value.is_sampled = count * kSampledMax % items.size() < kSampledMax;
        value.is_last = ++count == items.size();
        if (!visit(value)) return;
      }
    };
    const auto instance_of = [](const InstancePointer& known) {
      return Value{.type = Type::instance, .known = known.get()};
    };
    if (list.type == Type::services) {
      each(services(), [](const Value& service) { return service; });
    } else if (list.type == Type::instances) {
      each(list.instances, instance_of);
    } else if (list.type == Type::shares) {
      each(repeated_by_weight(list.instances), instance_of);
    } else if (list.type == Type::tags) {
      each(list.known->instance.tags,
           [](const std::string& tag) { return Value{.type = Type::tag, .text = tag}; });
    } else if (list.type == Type::keys) {
      if (input_.keys == nullptr) return;
      each(*input_.keys, [](const auto& key) {
        return Value{.type = Type::key, .text = key.first, .value = &key.second};
      });
    } else if (list.type == Type::service) {
      if (input_.view) visit(list);
    } else if (list.type != Type::absent && list.type != Type::no && !list.is_unset) {
      visit(list);
    }
  }

  std::vector<Value> services() const {
    if (!input_.view) return {};
    std::vector<std::string> names = input_.services;
    if (names.empty()) {
      for (const auto& [name, service] : input_.view->services()) names.push_back(name);
      std::ranges::sort(names);
    }
    std::map<std::string, int> spellings;
    for (const std::string& name : names) ++spellings[lower_cased(name)];
    std::vector<Value> all;
    all.reserve(names.size());
    for (const std::string& name : names) {
      all.push_back({.type = Type::service,
                     .text = name,
                     .has_case_collision = spellings[lower_cased(name)] > 1});
    }
    return all;
  }

  void fail(const Part& part, const std::string& what) {
    if (!error_) error_ = error_at(part.line, what);
  }

  const RenderInput& input_;
  Template::Fragments* const fragments_;
  Template::Fragments old_fragments_;
  std::vector<const Value*> scopes_;
  Filled filled_;
  std::size_t repeats_ = 0;
  std::size_t steps_ = 0;
  std::size_t line_begin_ = 0;
  bool line_has_section_ = false;
  std::vector<MissingValue*> missing_on_line_;  // on the present line
  std::optional<Error> error_;
};

}  // namespace

Result<Filled> Template::fill(const RenderInput& input, Fragments* fragments) const {
  return Filler(input, fragments).fill(*root_);
}

}  // namespace conclave::render
