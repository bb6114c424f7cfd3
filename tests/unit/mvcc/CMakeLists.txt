conclave_test(mvcc_test
  SOURCES hash_test.cc key_index_test.cc key_tree_test.cc model_test.cc overlay_test.cc range_test.cc store_test.cc
          revision_search_test.cc txn_test.cc validate_test.cc walk_test.cc write_walk_test.cc
  LINKS conclave_mvcc
  LABELS core quick
  APART *Quickly)


conclave_test(watch_test
  SOURCES watch_hub_test.cc watch_random_test.cc watcher_index_test.cc
  LINKS conclave_mvcc
  LABELS core quick)
