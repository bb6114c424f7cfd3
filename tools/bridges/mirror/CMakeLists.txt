conclave_room(mirror
  SOURCES cluster.cc cluster_target.cc copier.cc directory_target.cc keys.cc rules.cc state.cc
          driver/mirror_job.cc
  DEPENDS base store client machine session)
conclave_optimize_lightly(conclave_mirror)
