conclave_room(shards
  SOURCES assignment.cc shard_member.cc shards_core.cc shards_machine.cc share.cc
  DEPENDS base store machine session
  PUBLIC_HEADERS shard_member.h)
conclave_optimize_lightly(conclave_shards)
