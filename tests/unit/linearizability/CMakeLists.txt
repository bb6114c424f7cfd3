# The checker of tests/support/linearizability/linearizability.h. Besides small cases of our own and generated
# histories, it decides those of another project whose verdicts are known, if their folder is here:
# the environment's CONCLAVE_LINEARIZABILITY, else this variable.
set(CONCLAVE_LINEARIZABILITY ${CMAKE_SOURCE_DIR}/../shared/linearizability
    CACHE PATH "folder of histories with known verdicts; may be absent")
conclave_test(linearizability_test
  SOURCES linearizability_test.cc known_histories_test.cc etcd_key_model_test.cc
          generated_history_test.cc every_order_test.cc history_files.cc etcd_history_generator.cc
  LINKS conclave_test_linearizability
  LABELS core quick
  APART KnownHistories.*)
target_compile_definitions(linearizability_test PRIVATE
  OWN_HISTORIES="${CMAKE_CURRENT_SOURCE_DIR}/cases" KNOWN_HISTORIES="${CONCLAVE_LINEARIZABILITY}")
