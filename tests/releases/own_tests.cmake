# own_tests.py adds this to a release's project. Today's programs stand in for the release's, so its tests must not build those.
function(add_dependencies target)
  list(REMOVE_ITEM ARGN conclave conclaved)
  if(ARGN)
    _add_dependencies(${target} ${ARGN})
  endif()
endfunction()
