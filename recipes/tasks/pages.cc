#include "conclave/tasks/pages.h"

#include <algorithm>
#include <cstddef>

#include "conclave/base/bytes.h"
#include "conclave/session/store_calls.h"

namespace conclave::tasks {
namespace {

// Roughly the maximum number of keys-only reads. Each is slow, as etcd scans the remaining range.
constexpr std::int64_t kWideReads = 16;
constexpr std::int64_t kFewestNames = 2000;

}  // namespace

Result<void> for_each_page(Store& store, const std::string& prefix, std::int64_t page_size,
                           const std::function<Result<void>(const std::vector<KeyValue>&)>& visit) {
  Get page{.key = prefix, .limit = page_size};
  const auto visit_up_to = [&](const KeyValue& last) -> Result<void> {
    page.range_end = last.key + '\0';
    while (page.key < page.range_end) {
      const Result<GetResult> read = session::read(store, page);
      if (!read) return read.error();
      page.key = read->more ? read->kvs.back().key + '\0' : page.range_end;
      if (read->kvs.empty()) continue;
      if (Result<void> visited = visit(read->kvs); !visited) return visited;
    }
    return {};
  };
  Get names{.range_end = prefix_end(prefix), .limit = kFewestNames, .keys_only = true};
  for (;;) {
    names.key = page.key;
    const Result<GetResult> read = session::read(store, names);
    if (!read) return read.error();
    for (std::size_t done = 0; done < read->kvs.size();) {
      done = std::min(done + static_cast<std::size_t>(page_size), read->kvs.size());
      if (Result<void> visited = visit_up_to(read->kvs[done - 1]); !visited) return visited;
    }
    if (!read->more) return {};
    names.limit = std::max(names.limit, read->count / kWideReads);
  }
}

}  // namespace conclave::tasks
