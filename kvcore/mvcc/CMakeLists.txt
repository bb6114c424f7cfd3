conclave_room(mvcc
  SOURCES changes.cc compaction_hashes.cc event_encoding.cc event_walk.cc hash_walk.cc key_entry.cc key_index.cc key_tree.cc
          overlay.cc range_walk.cc read_walk.cc response_walk.cc revision.cc store.cc store_apply.cc store_compaction.cc
          txn_check.cc validate.cc watch_hub.cc watcher_index.cc write_walk.cc
  DEPENDS base api)
