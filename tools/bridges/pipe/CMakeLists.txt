conclave_room(pipe
  SOURCES caches.cc calls.cc holds.cc jobs.cc keys.cc leaders.cc monitoring.cc output.cc
    registrations.cc request.cc serve.cc services.cc shards.cc subprocesses.cc tasks.cc
  DEPENDS base store client machine session lock failover semaphore registry cache once shards tasks runner
  LIBRARIES nlohmann_json::nlohmann_json)
conclave_optimize_lightly(conclave_pipe)
