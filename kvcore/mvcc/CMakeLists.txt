conclave_room(mvcc
  SOURCES changes.cc compaction_hashes.cc event_encoding.cc walks/event_walk.cc walks/hash_walk.cc index/key_entry.cc index/key_index.cc index/key_tree.cc
          overlay.cc walks/range_walk.cc walks/read_walk.cc walks/response_walk.cc revision.cc store.cc
          txn_check.cc validate.cc watch_hub.cc watcher_index.cc walks/write_walk.cc storage.cc walks/record_packer.cc
          index/revision_order.cc walks/revision_search.cc
  DEPENDS base api)
