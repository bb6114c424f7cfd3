#include "conclave/cli/verbs/verb_table.h"

#include <algorithm>
#include <string>
#include <string_view>
#include <vector>

namespace conclave::cli {

// Declares a folder's function and adds its rows, so that a new table takes one line here and none
// in a header that all verbs include.
#define CONCLAVE_TABLE(table)              \
  extern std::span<const VerbRow> table(); \
  add(table())

// In the order of --help.
static std::vector<VerbRow> rows_of_all_tables() {
  std::vector<VerbRow> rows;
  std::string_view job;
  const auto add = [&](std::span<const VerbRow> table) {
    for (const VerbRow& row : table) rows.emplace_back(row).verb.job = job;
  };

  job = "Locks, elections and scheduled jobs";

  CONCLAVE_TABLE(lock_verbs);

  CONCLAVE_TABLE(election_verbs);

  CONCLAVE_TABLE(once_verbs);

  job = "Upgrades and other work on a few machines at a time";

  CONCLAVE_TABLE(rollout_verbs);

  CONCLAVE_TABLE(semaphore_verbs);

  CONCLAVE_TABLE(checkpoint_verbs);

  CONCLAVE_TABLE(fleetlock_verbs);

  job = "Services and gateways";

  CONCLAVE_TABLE(registry_verbs);

  CONCLAVE_TABLE(catalog_verbs);

  CONCLAVE_TABLE(gateway_verbs);

  CONCLAVE_TABLE(xds_verbs);

  job = "Seeing what is going on";

  CONCLAVE_TABLE(status_verbs);

  CONCLAVE_TABLE(console_verbs);

  job = "Keys and leases";

  CONCLAVE_TABLE(put_get_del_verbs);

  CONCLAVE_TABLE(key_verbs);

  CONCLAVE_TABLE(mirror_verbs);

  job = "The cluster";

  CONCLAVE_TABLE(cluster_verbs);

  job = "Users and rights";

  CONCLAVE_TABLE(account_verbs);

  job = "This program";

  CONCLAVE_TABLE(completion_verbs);

  CONCLAVE_TABLE(program_verbs);

  return rows;
}

#undef CONCLAVE_TABLE

std::span<const Verb> all_verbs() {
  static const std::vector<Verb> verbs = [] {
    const std::vector<VerbRow> rows = rows_of_all_tables();
    std::vector<Verb> all(rows.size());
    std::ranges::transform(rows, all.begin(), &VerbRow::verb);
    return all;
  }();
  return verbs;
}

int run_verb(const Invocation& invocation) {
  for (const std::string& warning : invocation.arguments.warnings) say("warning: " + warning);
  for (const VerbRow& row : rows_of_all_tables()) {
    if (row.verb.name == invocation.arguments.verb->name) return row.run(invocation);
  }
  CONCLAVE_CHECK(false, "a parsed verb is one of the tables");
  return 1;
}

}  // namespace conclave::cli
