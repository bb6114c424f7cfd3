#include "conclave/session/store_calls.h"

#include <algorithm>
#include <utility>

#include "conclave/base/bytes.h"
#include "conclave/base/timeout.h"
#include "conclave/machine/store_timer.h"
#include "conclave/session/await.h"
#include "conclave/session/key_part.h"
#include "conclave/session/optional_right.h"
#include "conclave/store/expected_refusal.h"

namespace conclave::session {
namespace {

thread_local const WaitLimit* scoped_limit = nullptr;
thread_local bool is_right_optional = false;

template <class T>
Store::Done<T> expecting_denial(Store::Done<T> done) {
  return [done = std::move(done)](Result<T> answer) {
    if (!answer && answer.error().reason == ErrorReason::missing_right) expect_refusal();
    done(std::move(answer));
  };
}

WaitLimit limit_of_call(Store& store, Timeout timeout) {
  WaitLimit limit = scoped_limit != nullptr ? *scoped_limit : WaitLimit();
  limit.deadline = std::min(limit.deadline, timeout.deadline_from(store.executor().now()));
  return limit;
}

}  // namespace

Result<GetResult> read(Store& store, Get get, Duration timeout) {
  const WaitLimit limit = limit_of_call(store, timeout);
  return await_inline<Result<GetResult>>(
      store,
      [&store, deadline = limit.deadline, is_optional = is_right_optional,
       get = std::move(get)](Store::Done<GetResult> done) mutable {
        if (is_optional) done = expecting_denial<GetResult>(std::move(done));
        store.get(std::move(get), deadline, std::move(done));
      },
      limit);
}

Result<TxnResult> commit(Store& store, Txn txn, Duration timeout) {
  WaitLimit limit = limit_of_call(store, timeout);
  limit.is_write = !is_read_only(txn);
  return await_inline<Result<TxnResult>>(
      store,
      [&store, deadline = limit.deadline, is_optional = is_right_optional,
       txn = std::move(txn)](Store::Done<TxnResult> done) mutable {
        if (is_optional) done = expecting_denial<TxnResult>(std::move(done));
        machine::send_txn(store, std::move(txn), deadline, std::move(done));
      },
      limit);
}

Result<std::vector<std::string>> read_names(Store& store, std::string_view root) {
  std::vector<std::string> names;
  Get get{.key{root}, .range_end = prefix_end(root), .limit = 1, .keys_only = true};
  for (;;) {
    const Result<GetResult> found = read(store, get);
    if (!found) return found.error();
    if (found->kvs.empty()) return names;
    const std::string& key = found->kvs.front().key;
    const std::size_t slash = key.find('/', root.size());
    const bool is_stray = slash == std::string::npos;
    if (!is_stray) names.push_back(decode_part(key.substr(root.size(), slash - root.size())));
    get.key = is_stray ? key + '\0' : prefix_end(key.substr(0, slash + 1));
  }
}

ScopedCallLimit::ScopedCallLimit(std::optional<Instant> deadline, std::stop_token stop)
    : limit_{.deadline = deadline.value_or(Instant::max()), .stop = std::move(stop)},
      outer_(std::exchange(scoped_limit, &limit_)) {}

ScopedCallLimit::~ScopedCallLimit() {
  scoped_limit = outer_;
}

ScopedOptionalRight::ScopedOptionalRight(bool is_optional)
    : outer_(std::exchange(is_right_optional, is_right_optional || is_optional)) {}

ScopedOptionalRight::~ScopedOptionalRight() {
  is_right_optional = outer_;
}

}  // namespace conclave::session
