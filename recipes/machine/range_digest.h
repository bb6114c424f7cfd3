#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <string>

#include "conclave/store/types.h"

namespace conclave::machine {

// How much of a range is read and compared.
enum class Detail : std::uint8_t {
  values,
  keys,   // keys without values; etcd before 3.7 still loads the values from disk
  count,  // only the number of keys
};

// A read request, and the response to expect if the store's keys match a RangeDigest.
struct Probe {
  Get get{};
  std::optional<std::int64_t> count{};  // nullopt accepts any count
  std::uint64_t checksum = 0;           // the sum of the checksums of the expected keys
  std::size_t bytes = 0;                // the size of the expected keys and their values

  bool matches(const GetResult& response) const;
};

// Keeps a checksum of each key in a range, to detect that the store was wiped or restored. Cheaper
// checks can miss this, because the new store may have the same cluster id, revision and key count.
class RangeDigest {
 public:
  RangeDigest(std::string key, std::string range_end, Detail detail);

  // `count` is passed separately, because `kvs` is empty with Detail::count.
  void assign(std::span<const KeyValue> kvs, std::int64_t count);
  void apply(const Event& event);
  std::int64_t size() const { return size_; }

  Probe count() const;
  // Returns a read that only fetches the store's revision, which is cheap even for a large range.
  Probe ping() const;
  // Returns a read of about 4 kB of keys and values. Each call continues where the last one ended.
  Probe next_sample();

 private:
  struct Entry {
    std::uint64_t checksum = 0;
    std::size_t bytes = 0;
  };
  Entry entry_of(const KeyValue& kv) const;

  Get range_;
  std::int64_t size_ = 0;
  std::map<std::string, Entry> entries_;  // empty with Detail::count
  std::string sample_from_;               // the key at which the next sample starts
};

}  // namespace conclave::machine
