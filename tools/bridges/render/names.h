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
//   services   those of --service, or all that have an instance, sorted by name. Each has
//     name
//     label: the name, in which each character other than letters, digits, "-", "_" and a single
//              "." becomes ".." and two hexadecimal digits; so no two services have the same
//     small_label: the same, but capital letters are replaced, too; for case-insensitive uses
//     caseless_label: the label, unless another service's differs only in capital letters; then
//              the small_label
//     weighted: whether those that get requests have different weights
//     shares: those that get requests, each repeated in proportion to its weight
//     instances: all; available: only those that get requests. Each instance has
//       id label address host port status weight zone version missing metadata.<name>
//       tags tagged.<tag>, where ":" stays as it is in the label
//       sampled: true for at most 500 of the list, which are spread evenly over it
//   service    service.<name> is one service
//   keys       those that begin with --prefix, in order. Each has key, value, and name: the key
//              without the prefix
//   value      value.<name> is the value of that key
//   set        set.<name> is the value of --set
//
// Each item of a list has the flags first and last. A section on zone or version is left out if
// that is empty; one on metadata.<name>, value.<name> or set.<name> asks whether the name exists.
//
// Values are not escaped unless "json " stands before the name; addresses and labels contain no
// character that ends a word.

enum class Type : std::uint8_t {
  absent,
  text,
  flag,    // true
  no,      // a flag that is false
  object,  // its names come from the data; Mustache reads "db.host" as "host" in the object "db"
  root,
  services,
  service,
  instances,
  shares,  // instances, each of them repeated by its weight
  instance,
  keys,
  key,
  service_by_name,  // these two need a name after a dot
  tag_by_name,
  tags,
  tag,
};

// What a name stands for. It points into the RenderInput, so nothing is built that is not written.
struct Value {
  Type type = Type::absent;
  // Of a text, itself; of a service or a key, its name; of an object, what its names begin with.
  std::string text{};
  const Values* values = nullptr;  // of an object, and of a text that is from one
  std::span<const InstancePointer> instances{};
  const KnownInstance* known = nullptr;
  const std::string* value = nullptr;  // of a key
  bool is_unset = false;               // an empty zone or version, which a section takes for absent
  // Of an item of a list.
  bool is_first = true;
  bool is_last = true;
  bool is_sampled = true;
  bool has_case_collision = false;  // another service's name differs only in capital letters
};

struct Field {
  Type owner;
  std::string_view name;
  Type type;
  Value (*of)(const RenderInput& input, const Value& owner);
};
std::span<const Field> fields();

// For gateways that know no weights. The proportions are exact, unless that would take more than
// about a thousand items; each instance is there at least once.
std::vector<InstancePointer> repeated_by_weight(std::span<const InstancePointer> instances);

// `object` may also be a service_by_name or a tag_by_name. `name` may have dots.
Value member_of(const Value& object, std::string_view name);

}  // namespace conclave::render
