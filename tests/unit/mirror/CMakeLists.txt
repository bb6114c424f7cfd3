conclave_test(mirror_test SOURCES directory_target_test.cc rules_test.cc LINKS conclave_mirror LABELS core)
