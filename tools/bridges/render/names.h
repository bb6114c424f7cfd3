#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "conclave/render/render_text.h"

namespace conclave::render {

// The names that a template can use:
//
//   services   the --service names, or else all services with an instance, sorted. Each has
//     name
//     label: the name, with each character other than letters, digits, "-", "_" and a single "."
//              replaced by ".." and two hexadecimal digits. No two services have the same label.
//     small_label: like label, but capital letters are replaced too, for case-insensitive uses
//     caseless_label: small_label if another service's name differs only in case, or else label
//     weighted: true if the available instances have different weights
//     shares: the available instances, each repeated in proportion to its weight
//     instances: all instances; available: only those that get requests. Each instance has
//       id address host port status weight zone version missing metadata.<name> tags tagged.<tag>
//       label: the id, escaped like a service's label, except that ":" is kept
//       sampled: true for at most 500 instances, which are spread evenly over the list
//   service    service.<name> is one service
//   keys       the keys under --prefix, in order. Each has key, value and name (without the prefix)
//   value      value.<name> is the value of the key with that name
//   set        set.<name> is the value given with --set
//
// Each list item has the flags first and last. A section on zone or version is skipped if that
// value is empty. A section on metadata.<name>, value.<name> or set.<name> tests whether the name
// exists.
//
// Values are escaped only if the name is preceded by "json ". Addresses and labels contain no
// delimiter characters.

enum class Type : std::uint8_t {
  absent,
  text,
  flag,    // a boolean that is true
  no,      // a boolean that is false
  object,  // a map of values, in which Mustache reads "db.host" as "host" in the object "db"
  root,
  services,
  service,
  instances,
  shares,  // a list of instances, each repeated according to its weight
  instance,
  keys,
  key,
  service_by_name,  // the `service` in service.<name>, which a template cannot use alone
  tag_by_name,
  tags,
  tag,
};

// The value of a name in a template. It points into the RenderInput, to avoid copying data.
struct Value {
  Type type = Type::absent;
  // Depending on `type`: the text, a service's or key's name, or an object's member name prefix.
  std::string text{};
  const Values* values = nullptr;  // the map of keys, metadata or --set values that has this value
  std::span<const InstancePointer> instances{};
  const KnownInstance* known = nullptr;
  const std::string* value = nullptr;  // the key's value, if `type` is Type::key
  bool is_unset = false;  // true if this is an empty zone or version, so a section on it is skipped
  // The remaining fields apply only to list items.
  bool is_first = true;
  bool is_last = true;
  bool is_sampled = true;
  bool has_case_collision = false;  // true if another service's name differs only in case
};

struct Field {
  Type owner;
  std::string_view name;
  Type type;
  Value (*of)(const RenderInput& input, const Value& owner);
};
std::span<const Field> fields();

// Repeats each instance in proportion to its weight, but at least once, for gateways that do not
// support weights. The proportions are rounded to keep the list to about a thousand items.
std::vector<InstancePointer> repeated_by_weight(std::span<const InstancePointer> instances);

// Looks up `name`, which may contain dots, in an object, a service_by_name or a tag_by_name.
Value member_of(const Value& object, std::string_view name);

}  // namespace conclave::render
