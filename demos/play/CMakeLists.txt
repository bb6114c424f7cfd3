# All demos use this to start processes and to show what they do.
conclave_room(play
  SOURCES child.cc console.cc director.cc lines.cc screen.cc stage.cc
  DEPENDS base)
conclave_optimize_barely(conclave_play)
