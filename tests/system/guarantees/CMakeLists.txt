# Holds every recipe and every interface to docs/guarantees.md.
conclave_program(guarantees_actor SOURCES actor.cc
  LINKS conclave_lock conclave_plain_election conclave_semaphore conclave_tasks conclave_shards conclave_once conclave_client)

conclave_python_test(guarantees processes table_test.Shape table_test.OnConclaved)
conclave_python_test(guarantees_on_etcd long table_test.OnEtcd)
