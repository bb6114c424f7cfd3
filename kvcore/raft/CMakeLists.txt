conclave_room(raft
  SOURCES config.cc quorum.cc progress.cc log.cc read_index.cc node.cc election.cc replication.cc
          follower.cc membership.cc offers.cc
  DEPENDS base)
