#pragma once

#include <cstdint>
#include <functional>
#include <string>

#include "conclave/base/bytes.h"
#include "conclave/session/store_calls.h"

namespace conclave::session {

// With at_one_revision, a long read fails if its revision is compacted before the last page.
enum class Pages : std::uint8_t { at_one_revision, each_at_newest };

// Reads the range of `get` in pages of `get.limit` keys, and passes each page to `take`. Blocks
// until the range ends, `take` returns false, or an error occurs. `take` may move from the page.
inline Result<void> read_in_pages(Store& store, Get get, Pages pages,
                                  const std::function<Result<bool>(GetResult& page)>& take) {
  for (;;) {
    Result<GetResult> page = read(store, get);
    if (!page) return page.error();
    const bool has_more = page->more && !page->kvs.empty();
    if (has_more) get.key = page->kvs.back().key + '\0';
    if (pages == Pages::at_one_revision && get.revision == 0) get.revision = page->revision;
    const Result<bool> goes_on = take(*page);
    if (!goes_on) return goes_on.error();
    if (!*goes_on || !has_more) return {};
  }
}

inline Result<void> read_in_pages(Store& store, const std::string& prefix, std::int64_t page_keys,
                                  const std::function<Result<bool>(GetResult& page)>& take) {
  return read_in_pages(store, {.key = prefix, .range_end = prefix_end(prefix), .limit = page_keys},
                       Pages::at_one_revision, take);
}

}  // namespace conclave::session
