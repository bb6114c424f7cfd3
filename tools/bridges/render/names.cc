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
// copied only before a plain character or at the end, so that it is not mistaken for the start of
// an escape.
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

Value text(std::string text) {
  return {.type = Type::text, .text = std::move(text)};
}
Value optional_text(const std::string& text) {
  return {.type = Type::text, .text = text, .is_unset = text.empty()};
}
Value object(const Values* values) {
  return {.type = Type::object, .values = values};
}
Value list(Type type) {
  return {.type = type};
}
Value list(std::span<const InstancePointer> instances, Type type = Type::instances) {
  return {.type = type, .instances = instances};
}
Value flag(bool is_set) {
  return {.type = is_set ? Type::flag : Type::no};
}
bool weights_differ(std::span<const InstancePointer> instances) {
  return std::ranges::any_of(instances, [&](const InstancePointer& known) {
    return known->instance.weight != instances.front()->instance.weight;
  });
}
HostPort host_port(const Value& of) {
  return parse_host_port(of.known->instance.address).value();
}

using In = const RenderInput&;
using Of = const Value&;

Value is_first(In, Of of) {
  return flag(of.is_first);
}
Value is_last(In, Of of) {
  return flag(of.is_last);
}

// clang-format off
constexpr auto kFields = std::to_array<Field>({
  {Type::root, "services", Type::services, [](In, Of) { return list(Type::services); }},
  {Type::root, "service", Type::service_by_name,
   [](In, Of) { return list(Type::service_by_name); }},
  {Type::root, "keys", Type::keys, [](In, Of) { return list(Type::keys); }},
  {Type::root, "value", Type::object, [](In in, Of) { return object(in.keys); }},
  {Type::root, "set", Type::object, [](In in, Of) { return object(&in.values); }},
  {Type::service, "name", Type::text, [](In, Of of) { return text(of.text); }},
  {Type::service, "label", Type::text,
   [](In, Of of) { return text(label(of.text, is_letter)); }},
  {Type::service, "small_label", Type::text,
   [](In, Of of) { return text(label(of.text, is_small)); }},
  {Type::service, "caseless_label", Type::text,
   [](In, Of of) { return text(label(of.text, of.has_case_collision ? is_small : is_letter)); }},
  {Type::service, "weighted", Type::flag,
   [](In in, Of of) { return flag(weights_differ(in.view->service(of.text)->available())); }},
  {Type::service, "instances", Type::instances,
   [](In in, Of of) { return list(in.view->service(of.text)->instances()); }},
  {Type::service, "available", Type::instances,
   [](In in, Of of) { return list(in.view->service(of.text)->available()); }},
  {Type::service, "shares", Type::shares,
   [](In in, Of of) { return list(in.view->service(of.text)->available(), Type::shares); }},
  {Type::instance, "id", Type::text, [](In, Of of) { return text(of.known->instance.id); }},
  {Type::instance, "label", Type::text,
   [](In, Of of) { return text(label(of.known->instance.id, is_letter_or_colon)); }},
  {Type::instance, "address", Type::text,
   [](In, Of of) { return text(of.known->instance.address); }},
  {Type::instance, "host", Type::text, [](In, Of of) { return text(host_port(of).host); }},
  {Type::instance, "port", Type::text,
   [](In, Of of) { return text(std::to_string(host_port(of).port)); }},
  {Type::instance, "status", Type::text,
   [](In, Of of) { return text(std::string(name_of(of.known->instance.status))); }},
  {Type::instance, "weight", Type::text,
   [](In, Of of) { return text(std::to_string(of.known->instance.weight)); }},
  {Type::instance, "zone", Type::text,
   [](In, Of of) { return optional_text(of.known->instance.zone); }},
  {Type::instance, "version", Type::text,
   [](In, Of of) { return optional_text(of.known->instance.version); }},
  {Type::instance, "missing", Type::flag, [](In, Of of) { return flag(of.known->missing); }},
  {Type::instance, "tags", Type::tags,
   [](In, Of of) { return Value{.type = Type::tags, .known = of.known}; }},
  {Type::instance, "tagged", Type::tag_by_name,
   [](In, Of of) { return Value{.type = Type::tag_by_name, .known = of.known}; }},
  {Type::instance, "metadata", Type::object,
   [](In, Of of) { return object(&of.known->instance.metadata); }},
  {Type::key, "key", Type::text, [](In in, Of of) { return text(in.prefix + of.text); }},
  {Type::key, "name", Type::text, [](In, Of of) { return text(of.text); }},
  {Type::key, "value", Type::text, [](In, Of of) { return text(*of.value); }},
  {Type::service, "first", Type::flag, is_first},
  {Type::service, "last", Type::flag, is_last},
  {Type::instance, "first", Type::flag, is_first},
  {Type::instance, "last", Type::flag, is_last},
  {Type::instance, "sampled", Type::flag, [](In, Of of) { return flag(of.is_sampled); }},
  {Type::key, "first", Type::flag, is_first},
  {Type::key, "last", Type::flag, is_last},
  {Type::tag, "first", Type::flag, is_first},
  {Type::tag, "last", Type::flag, is_last},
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
  // Allow more items for a large service, so that rounding does not make its weights equal.
  const std::int64_t items_max = std::max(kItemsMax, 4 * std::ssize(instances));
  divisor = std::max({divisor, (sum + items_max - 1) / items_max, std::int64_t{1}});
  std::vector<InstancePointer> items;
  for (const InstancePointer& known : instances) {
    const std::int64_t count = (known->instance.weight + divisor / 2) / divisor;
    items.insert(items.end(), static_cast<std::size_t>(std::max<std::int64_t>(count, 1)), known);
  }
  return items;
}

Value member_of(const Value& object, std::string_view name) {
  if (object.type == Type::service_by_name) {
    return {.type = Type::service, .text = std::string(name)};
  }
  if (object.type == Type::tag_by_name) {
    const std::vector<std::string>& tags = object.known->instance.tags;
    return flag(std::ranges::contains(tags, name));
  }
  if (object.values == nullptr) return {};
  std::string path = object.text + std::string(name);
  const auto found = object.values->find(path);
  if (found != object.values->end()) {
    return {.type = Type::text, .text = found->second, .values = object.values};
  }
  path += '.';
  const auto below = object.values->lower_bound(path);
  if (below == object.values->end() || !below->first.starts_with(path)) return {};
  return {.type = Type::object, .text = std::move(path), .values = object.values};
}

}  // namespace conclave::render
