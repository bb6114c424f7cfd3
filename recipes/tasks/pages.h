#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "conclave/base/result.h"
#include "conclave/store/store.h"

namespace conclave::tasks {

// Passes all keys below `prefix` to `visit`, in their order and up to `page_size` at a time.
// Blocks, and stops at the first error. The pages are not from one revision. Keys that others add
// meanwhile may be missed.
//
// etcd walks over a whole range whatever the limit, so reading each page up to the end of the
// prefix would take quadratic time. This function first reads the names of many keys at once, and
// uses them to give each page a narrow range.
Result<void> for_each_page(Store& store, const std::string& prefix, std::int64_t page_size,
                           const std::function<Result<void>(const std::vector<KeyValue>&)>& visit);

}  // namespace conclave::tasks
