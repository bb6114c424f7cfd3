// Decides whether the history on standard input is linearizable, for tests in Python. Each line is:
//
//   put|get CLIENT KEY CALL_NS RETURN_NS VALUE REVISION MOD_REVISION
//
// RETURN_NS is -1 for a put of unknown outcome. MOD_REVISION is 0 unless a get has found the key.
// The exit status is 0 if the history is linearizable, 1 if not, and 2 if it cannot be read.

#include <cstdint>
#include <iostream>
#include <string>
#include <vector>

#include "tests/support/linearizability/etcd_key_model.h"

int main() {
  using conclave::test::EtcdKeyModel;
  std::vector<conclave::test::EtcdOperation> history;
  for (std::string kind; std::cin >> kind;) {
    conclave::test::EtcdOperation& operation = history.emplace_back();
    std::int64_t return_time_ns = 0;
    EtcdKeyModel::Found found;
    std::cin >> operation.client >> operation.key >> operation.call_time_ns >> return_time_ns >>
        found.value >> operation.result.revision >> found.mod_revision;
    if (!std::cin || (kind != "put" && kind != "get")) {
      std::cout << "line " << history.size() << " cannot be read\n";
      return 2;
    }
    if (return_time_ns >= 0) operation.return_time_ns = return_time_ns;
    operation.kind = kind == "put" ? EtcdKeyModel::Kind::put : EtcdKeyModel::Kind::get;
    if (kind == "put") operation.args.value = found.value;
    if (found.mod_revision > 0) operation.result.found = found;
  }
  const conclave::test::Verdict verdict = conclave::test::check_etcd_history(history);
  std::cout << history.size() << " operations: " << verdict.text() << '\n';
  return verdict.linearizable() ? 0 : 1;
}
