#pragma once

#include <array>
#include <cstdint>
#include <string_view>

#include "conclave/api/rpc.pb.h"

namespace conclave::test {

// An intentional difference between the answers of etcd and conclaved. These are not compared;
// everything else is.
struct KnownDifference {
  std::string_view what;
  std::string_view why;
};

// Differences from every etcd.
inline constexpr std::array kKnownDifferences = {
    KnownDifference{"ignore_value and ignore_lease after a delete of the key in the same txn",
                    "only a delete to an open end gets there; it ends the process of etcd: not "
                    "drawn"},
    KnownDifference{"progress is answered once all watches of the stream have caught up",
                    "3.4 answers at once, before events that are on their way, 3.7 only if nothing "
                    "is: not drawn"},
    KnownDifference{"while CORRUPT is raised, a nested transaction that only reads is answered",
                    "etcd takes any nested one for a write, and refuses it: not drawn"},
    KnownDifference{
        "with alarms of both types, CORRUPT decides, and each goes by itself",
        "etcd obeys the one that was raised last, and none once either is gone: one type "
        "a round"},
    KnownDifference{"HashKV below the compact revision is refused, and at it is of what is kept",
                    "3.4 refuses both, 3.7 answers both with the hash that it took while it "
                    "compacted: not drawn"},
    KnownDifference{"HashKV at 0 is of the newest revision, also after a compaction at 0",
                    "3.7 then answers with the hash of nothing: not drawn"},
    KnownDifference{"a transaction has at most 8 times --max-txn-ops operations over all levels",
                    "etcd bounds each level alone: not drawn"},
    KnownDifference{"ids of leases that the server draws, and leases that expire within a round",
                    "they depend on chance and on the clock: not drawn; the wire cases have them"},
    KnownDifference{"lists of leases and of a lease's keys are compared in sorted order",
                    "etcd gives keys, and leases of equal expiry, in no order"},
};

// Differences from 3.4 only, where conclaved answers as 3.7 does.
inline constexpr std::array kKnownDifferencesFrom34 = {
    KnownDifference{"keys_only answers have no lease unless sorted by value", "3.4 fills it in"},
    KnownDifference{"unknown sort orders and targets are refused",
                    "3.4 takes them, and some end its process: not drawn"},
    KnownDifference{"a watch from a negative revision is refused when it is created",
                    "3.4 creates it and then says compacted: not drawn"},
    KnownDifference{"a watch from the compact revision gets the deletions of that revision",
                    "3.4 loses them in the compaction: not drawn"},
    KnownDifference{"while NOSPACE is raised, a put in a nested transaction is refused",
                    "3.4 looks for puts on the first level alone: not drawn"},
    KnownDifference{"alarms of type NONE are not kept, and answers about alarms have a header",
                    "3.4 keeps and lists them: not drawn; header not compared"},
    KnownDifference{"of several refusals in a transaction the first operation's is given",
                    "3.4 looks at all puts before it looks at ranges: the text is not compared"},
};

// `drawn`, or the nearest start revision for which 3.4 gives the same answer.
inline std::int64_t comparable_start_revision(std::int64_t drawn, std::int64_t compacted) {
  if (drawn < 0) return 0;
  return drawn == compacted ? drawn + 1 : drawn;
}

// `drawn`, or the current revision (0) if etcd would answer differently.
inline std::int64_t comparable_hash_revision(std::int64_t drawn, std::int64_t compacted) {
  return drawn <= compacted ? 0 : drawn;
}

// Removes the leases that the first entry of the table for 3.4 is about.
void drop_keys_only_leases(const etcdserverpb::RangeRequest& request,
                           etcdserverpb::RangeResponse& response);
void drop_keys_only_leases(const etcdserverpb::TxnRequest& request,
                           etcdserverpb::TxnResponse& response);

}  // namespace conclave::test
