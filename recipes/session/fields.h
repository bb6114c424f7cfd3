#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace conclave::session {

// The format of the values that recipes store, readable with `etcdctl get`: one "name=value" per
// line. Within a value a backslash is doubled, and a newline is written as \n.
//
//   label=rollout
//   pid=4711
class Fields {
 public:
  void set(std::string name, std::string value) { fields_[std::move(name)] = std::move(value); }
  void set(std::string name, std::int64_t value) { set(std::move(name), std::to_string(value)); }
  // Ends each line with a newline. Sets no field if there are none.
  void set_lines(std::string name, const std::vector<std::string>& lines);

  bool has(std::string_view name) const { return fields_.contains(name); }
  // An absent field is empty.
  std::string text(std::string_view name) const;
  std::vector<std::string> lines(std::string_view name) const;
  // Returns `absent` if the field is missing, and nullopt if its value is not a number.
  std::optional<std::int64_t> number(std::string_view name, std::int64_t absent = 0) const;
  // 0 if the field is missing or no number. It is from 0 to 2^48, so that sums cannot overflow.
  std::int64_t bounded_number(std::string_view name) const;

  // Returns the fields whose names begin with `prefix`, with the prefix stripped.
  std::map<std::string, std::string> below(std::string_view prefix) const;

  std::string encode() const;
  // nullopt: the text has another form, so another client has written it.
  static std::optional<Fields> decode(std::string_view text);
  // A text of another form has no fields.
  static Fields of(std::string_view text) { return decode(text).value_or(Fields()); }

 private:
  std::map<std::string, std::string, std::less<>> fields_;
};

// Reads or writes the members of a record, so that one function describes both directions:
//
//   void Waiter::describe(FieldCodec& codec) {
//     codec.always("id", id);
//     codec.if_set("zone", zone);
//   }
//
// When it reads, a member whose field is missing or malformed becomes empty, 0 or false.
class FieldCodec {
 public:
  enum class Direction : std::uint8_t { read, write };

  // `prefix` is put before each name, for one of several records in the same value.
  FieldCodec(Fields& fields, Direction direction, std::string prefix = {})
      : fields_(fields),
        reads_(direction == Direction::read),
        prefix_size_(prefix.size()),
        prefixed_name_(std::move(prefix)) {}

  void always(const char* name, std::string& text);
  void always(const char* name, std::int64_t& number);  // see Fields::bounded_number()
  void always(const char* name, std::chrono::milliseconds& length);
  // These write no field for a member that is empty, 0 or false.
  void if_set(const char* name, std::string& text);
  void if_set(const char* name, std::int64_t& number);
  void if_set(const char* name, std::vector<std::string>& lines);
  void if_set(const char* name, bool& flag);
  // The field's value is the reason why the flag is set.
  void if_set(const char* name, bool& flag, std::string& reason);
  // These keep all 64 bits of a number, as ids and positions need.
  void always_unbounded(const char* name, std::int64_t& number);
  void if_set_unbounded(const char* name, std::int64_t& number);
  void if_set_unbounded(const char* name, std::optional<std::int64_t>& number);

 private:
  // The name with its prefix. Valid until the next call.
  std::string_view full_name(std::string_view name);

  Fields& fields_;
  bool reads_;
  std::size_t prefix_size_;
  std::string prefixed_name_;
};

// `fields` may have further fields, which describe() does not name.
template <class Record>
std::string encode_record(Record record, Fields fields = {}) {
  FieldCodec codec(fields, FieldCodec::Direction::write);
  record.describe(codec);
  return fields.encode();
}

// `record` may have further members, which describe() does not name.
template <class Record>
Record decode_record(Fields fields, Record record = {}) {
  FieldCodec codec(fields, FieldCodec::Direction::read);
  record.describe(codec);
  return record;
}

}  // namespace conclave::session
