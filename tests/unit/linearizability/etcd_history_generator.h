#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "tests/support/linearizability/etcd_key_model.h"

namespace conclave::linearizability {

struct HistoryShape {
  std::uint64_t seed = 1;
  std::size_t operations = 1000;
  std::uint64_t keys = 1;
  std::uint64_t clients = 5;
  std::uint64_t unknown_percent = 5;
  std::uint64_t values = 0;  // the number of different values; 0: each put has its own
};

// Generates a history as clients of a correct store would record it. Half of the operations of
// unknown outcome never take effect, and some take effect long after their call. Keys are "k0",
// "k1", ...
std::vector<test::EtcdOperation> generate_etcd_history(const HistoryShape& shape);

}  // namespace conclave::linearizability
