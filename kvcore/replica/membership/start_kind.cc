#include "conclave/replica/membership/start_kind.h"

#include "conclave/replica/membership/cluster_start.h"

namespace conclave::replica {

StartKind kind_of_start(const FoundParts& found) {
  const bool has_store = found.stored_index > 0;
  if (!found.has_log) {
    if (has_store) return StartKind::lost_log;
    if (found.repairs) return StartKind::resume;
    return found.has_later_files ? StartKind::lost_log : StartKind::first;
  }
  if (has_store) return StartKind::resume;
  if (found.installs) return StartKind::lost_store;
  if (found.joined || found.repairs) {
    return found.log_begins_after == 0 ? StartKind::resume : StartKind::lost_store;
  }
  const bool log_has_all = found.knows_founders && found.log_begins_after <= kFounding.index;
  return log_has_all ? StartKind::build_store : StartKind::lost_store;
}

}  // namespace conclave::replica
