#include "conclave/semaphore/checkpoint.h"

#include <utility>
#include <variant>

namespace conclave::semaphore {

Result<std::optional<std::string>> read_checkpoint(GuardedTxn txn, const std::string& key,
                                                   Duration timeout) {
  const Result<TxnResult> answer = txn.then(Get{.key = key}).commit(timeout);
  if (!answer) return answer.error();
  const auto& read = std::get<GetResult>(answer->results.at(0));
  if (read.kvs.empty()) return std::optional<std::string>();
  return std::optional<std::string>(read.kvs.front().value);
}

Result<void> check_checkpoint(const std::string& bytes) {
  if (bytes.size() > kLargestCheckpoint) {
    return Error{Errc::invalid_argument, "checkpoint must not be larger than 1 MiB, and has " +
                                             std::to_string(bytes.size()) + " bytes"};
  }
  return {};
}

Result<void> write_checkpoint(GuardedTxn txn, const std::string& key, std::string bytes,
                              Duration timeout) {
  if (Result<void> good = check_checkpoint(bytes); !good) return good;
  const Result<TxnResult> answer =
      txn.then(Put{.key = key, .value = std::move(bytes)}).commit(timeout);
  if (!answer) return answer.error();
  return {};
}

}  // namespace conclave::semaphore
