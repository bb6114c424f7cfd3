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
  keys,   // etcd before 3.7 still loads every value from its disk
  count,  // only the number of keys
};

// A read, and the answer that the store must give if it has the keys that the digest has.
struct Probe {
  Get get{};
  std::optional<std::int64_t> count{};  // nullopt: any
  std::uint64_t checksum = 0;           // of the keys that the answer lists
  std::size_t bytes = 0;                // the size of those keys and their values

  bool matches(const GetResult& answer) const;
};

// A checksum for each key of a range, from which probes are made. A wiped or restored store can
// have the cluster id, the revision and the number of keys of the former one, so only the keys
// themselves tell the two apart.
class RangeDigest {
 public:
  RangeDigest(std::string key, std::string range_end, Detail detail);

  // `count` is the number of keys, since `kvs` is empty with Detail::count.
  void assign(std::span<const KeyValue> kvs, std::int64_t count);
  void apply(const Event& event);
  std::int64_t size() const { return size_; }

  // Counts all keys of the range.
  Probe count() const;
  // Asks only for the revision, which costs the store little however large the range is.
  Probe ping() const;
  // Reads about 4 kB of keys and values. Each call goes on where the last one ended.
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
  std::string sample_from_;               // always within the range
};

}  // namespace conclave::machine
