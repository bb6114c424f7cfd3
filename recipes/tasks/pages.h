#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "conclave/base/result.h"
#include "conclave/store/store.h"

namespace conclave::tasks {

// Passes all keys below `prefix` to `visit`, in order and up to `page_size` at a time. Blocks, and
// stops at the first error. Each page is a separate read, so concurrently added keys may be missed.
//
// etcd scans a whole range even if the read has a limit, so reading each page up to the end of the
// prefix would take quadratic time. This function first reads the names of many keys at once, and
// uses them to give each page a narrow range.
Result<void> for_each_page(Store& store, const std::string& prefix, std::int64_t page_size,
                           const std::function<Result<void>(const std::vector<KeyValue>&)>& visit);

}  // namespace conclave::tasks
