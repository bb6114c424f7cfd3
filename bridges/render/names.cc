#include "conclave/render/names.h"

#include <algorithm>
#include <array>
#include <numeric>

#include "conclave/base/text/numbers.h"

namespace conclave::render {
namespace {

bool is_small(char c) {
  return (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9') || c == '-' || c == '_';
}
bool is_letter(char c) {
  return is_small(c) || (c >= 'A' && c <= 'Z');
}
bool is_letter_or_colon(char c) {
  return is_letter(c) || c == ':';
}

// Copies plain characters, and writes any other one as ".." and two hexadecimal digits. A "." is
// copied only before a plain character or at the end, so that it cannot be taken for the beginning
// of such a code.
std::string label(std::string_view text, bool (*is_plain)(char)) {
  std::string out;
  for (std::size_t i = 0; i < text.size(); ++i) {
    const bool is_last = i + 1 == text.size();
    const bool plain_dot = text[i] == '.' && (is_last ? i > 0 : is_plain(text[i + 1]));
    out += is_plain(text[i]) || plain_dot ? std::string(1, text[i])
                                          : ".." + hex_encoded(text.substr(i, 1));
  }
  return out;
}

Datum text(std::string text) {
  return {.shape = Shape::text, .text = std::move(text)};
}
Datum optional_text(const std::string& text) {
  return {.shape = Shape::text, .text = text, .is_unset = text.empty()};
}
Datum object(const Values* values) {
  return {.shape = Shape::object, .values = values};
}
Datum list(Shape shape) {
  return {.shape = shape};
}
Datum list(std::span<const InstancePointer> instances, Shape shape = Shape::instances) {
  return {.shape = shape, .instances = instances};
}
Datum flag(bool is_set) {
  return {.shape = is_set ? Shape::flag : Shape::no};
}
bool weights_differ(std::span<const InstancePointer> instances) {
  return std::ranges::any_of(instances, [&](const InstancePointer& known) {
    return known->instance.weight != instances.front()->instance.weight;
  });
}
HostPort host_port(const Datum& of) {
  return parse_host_port(of.known->instance.address).value();
}

using In = const RenderInput&;
using Of = const Datum&;

Datum is_first(In, Of of) {
  return flag(of.is_first);
}
Datum is_last(In, Of of) {
  return flag(of.is_last);
}

// clang-format off
constexpr auto kFields = std::to_array<Field>({
  {Shape::root, "services", Shape::services, [](In, Of) { return list(Shape::services); }},
  {Shape::root, "service", Shape::service_by_name,
   [](In, Of) { return list(Shape::service_by_name); }},
  {Shape::root, "keys", Shape::keys, [](In, Of) { return list(Shape::keys); }},
  {Shape::root, "value", Shape::object, [](In in, Of) { return object(in.keys); }},
  {Shape::root, "set", Shape::object, [](In in, Of) { return object(&in.values); }},
  {Shape::service, "name", Shape::text, [](In, Of of) { return text(of.text); }},
  {Shape::service, "label", Shape::text,
   [](In, Of of) { return text(label(of.text, is_letter)); }},
  {Shape::service, "small_label", Shape::text,
   [](In, Of of) { return text(label(of.text, is_small)); }},
  {Shape::service, "caseless_label", Shape::text,
   [](In, Of of) { return text(label(of.text, of.has_case_collision ? is_small : is_letter)); }},
  {Shape::service, "weighted", Shape::flag,
   [](In in, Of of) { return flag(weights_differ(in.view->service(of.text)->available())); }},
  {Shape::service, "instances", Shape::instances,
   [](In in, Of of) { return list(in.view->service(of.text)->instances()); }},
  {Shape::service, "available", Shape::instances,
   [](In in, Of of) { return list(in.view->service(of.text)->available()); }},
  {Shape::service, "shares", Shape::shares,
   [](In in, Of of) { return list(in.view->service(of.text)->available(), Shape::shares); }},
  {Shape::instance, "id", Shape::text, [](In, Of of) { return text(of.known->instance.id); }},
  {Shape::instance, "label", Shape::text,
   [](In, Of of) { return text(label(of.known->instance.id, is_letter_or_colon)); }},
  {Shape::instance, "address", Shape::text,
   [](In, Of of) { return text(of.known->instance.address); }},
  {Shape::instance, "host", Shape::text, [](In, Of of) { return text(host_port(of).host); }},
  {Shape::instance, "port", Shape::text,
   [](In, Of of) { return text(std::to_string(host_port(of).port)); }},
  {Shape::instance, "status", Shape::text,
   [](In, Of of) { return text(std::string(name_of(of.known->instance.status))); }},
  {Shape::instance, "weight", Shape::text,
   [](In, Of of) { return text(std::to_string(of.known->instance.weight)); }},
  {Shape::instance, "zone", Shape::text,
   [](In, Of of) { return optional_text(of.known->instance.zone); }},
  {Shape::instance, "version", Shape::text,
   [](In, Of of) { return optional_text(of.known->instance.version); }},
  {Shape::instance, "missing", Shape::flag, [](In, Of of) { return flag(of.known->missing); }},
  {Shape::instance, "tags", Shape::tags,
   [](In, Of of) { return Datum{.shape = Shape::tags, .known = of.known}; }},
  {Shape::instance, "tagged", Shape::tag_by_name,
   [](In, Of of) { return Datum{.shape = Shape::tag_by_name, .known = of.known}; }},
  {Shape::instance, "metadata", Shape::object,
   [](In, Of of) { return object(&of.known->instance.metadata); }},
  {Shape::key, "key", Shape::text, [](In in, Of of) { return text(in.prefix + of.text); }},
  {Shape::key, "name", Shape::text, [](In, Of of) { return text(of.text); }},
  {Shape::key, "value", Shape::text, [](In, Of of) { return text(*of.value); }},
  {Shape::service, "first", Shape::flag, is_first},
  {Shape::service, "last", Shape::flag, is_last},
  {Shape::instance, "first", Shape::flag, is_first},
  {Shape::instance, "last", Shape::flag, is_last},
  {Shape::key, "first", Shape::flag, is_first},
  {Shape::key, "last", Shape::flag, is_last},
  {Shape::tag, "first", Shape::flag, is_first},
  {Shape::tag, "last", Shape::flag, is_last},
});
// clang-format on

}  // namespace

std::span<const Field> fields() {
  return kFields;
}

std::vector<InstancePointer> repeated_by_weight(std::span<const InstancePointer> instances) {
  constexpr std::int64_t kItemsMax = 1024;
  std::int64_t sum = 0;
  std::int64_t divisor = 0;
  for (const InstancePointer& known : instances) {
    sum += known->instance.weight;
    divisor = std::gcd(divisor, std::int64_t{known->instance.weight});
  }
  // Rounding must leave a large service enough items to tell its weights apart.
  const std::int64_t items_max = std::max(kItemsMax, 4 * std::ssize(instances));
  divisor = std::max({divisor, (sum + items_max - 1) / items_max, std::int64_t{1}});
  std::vector<InstancePointer> items;
  for (const InstancePointer& known : instances) {
    const std::int64_t count = (known->instance.weight + divisor / 2) / divisor;
    items.insert(items.end(), static_cast<std::size_t>(std::max<std::int64_t>(count, 1)), known);
  }
  return items;
}

Datum member_of(const Datum& object, std::string_view name) {
  if (object.shape == Shape::service_by_name) {
    return {.shape = Shape::service, .text = std::string(name)};
  }
  if (object.shape == Shape::tag_by_name) {
    const std::vector<std::string>& tags = object.known->instance.tags;
    return flag(std::ranges::find(tags, name) != tags.end());
  }
  if (object.values == nullptr) return {};
  std::string path = object.text + std::string(name);
  const auto found = object.values->find(path);
  if (found != object.values->end()) {
    return {.shape = Shape::text, .text = found->second, .values = object.values};
  }
  path += '.';
  const auto below = object.values->lower_bound(path);
  if (below == object.values->end() || !below->first.starts_with(path)) return {};
  return {.shape = Shape::object, .text = std::move(path), .values = object.values};
}

}  // namespace conclave::render
