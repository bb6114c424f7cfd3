conclave_test(
    watch_streams_test SOURCES long_revisions_test.cc rounds_test.cc streams_test.cc LINKS conclave_test_member LABELS core quick)
