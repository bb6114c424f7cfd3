# A hundred programs are linked here, each in a tenth of the default linker's time.
# Debian 13's mold cannot read a linker script of GCC 16, so mold is used only if a trial link succeeds.
include(CheckLinkerFlag)
check_linker_flag(CXX -fuse-ld=mold CONCLAVE_MOLD_WORKS)
if(CONCLAVE_MOLD_WORKS AND NOT CONCLAVE_SANITIZE)
  add_link_options(-fuse-ld=mold)
endif()

set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS releases/releases.txt)
file(STRINGS releases/releases.txt release_lines REGEX "^[0-9]")
list(GET release_lines -1 last_release)
separate_arguments(last_release)
list(GET last_release 0 CONCLAVE_LAST_VERSION)
list(GET last_release 1 CONCLAVE_LAST_COMMIT)

# Every folder below that has a CMakeLists.txt holds tests of one kind; see ARCHITECTURE.md.
file(GLOB test_lists CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/*/CMakeLists.txt
     ${CMAKE_CURRENT_SOURCE_DIR}/unit/*/CMakeLists.txt ${CMAKE_CURRENT_SOURCE_DIR}/sim/*/CMakeLists.txt
     ${CMAKE_CURRENT_SOURCE_DIR}/system/*/CMakeLists.txt)
# These folders of tests/unit test the core, and need nothing else.
set(core_units auth base cache client conclaved election embedded etcd_snapshot front lease linearizability listener lmdb lock
    machine mvcc node proxy raft raft_scenarios registry replica semaphore session tls transport wal watch)
if(CONCLAVE_CORE_ONLY)
  list(JOIN core_units | units)
  list(FILTER test_lists INCLUDE REGEX "/(planted|support|unit/(${units})|sim/(cluster|mutants|recipes)|system/(api|client|recipes))/[^/]*$")
endif()
# The glob sorts its results, so the folder planted defines its function before the simulations call it.
foreach(list IN LISTS test_lists)
  get_filename_component(folder ${list} DIRECTORY)
  add_subdirectory(${folder})
endforeach()

# scripts/sanitize.sh builds this target: the tests labelled core, which need no gRPC.
get_property(core_tests GLOBAL PROPERTY CONCLAVE_TESTS_core)
add_custom_target(core_tests DEPENDS ${core_tests})

# `make test` ends with this target: all that the tests labelled quick need. It also names stale rows of planted bugs.
get_property(quick_tests GLOBAL PROPERTY CONCLAVE_TESTS_quick)
add_custom_target(quick_tests DEPENDS ${quick_tests} plant_bugs sim $<TARGET_NAME_IF_EXISTS:conclave> conclaved)

# `make test` begins with this target: the tests labelled both quick and first. They need little that `make tour` has not built.
add_custom_target(first_tests)
foreach(unit IN LISTS core_units)
  set_property(DIRECTORY unit/${unit} APPEND PROPERTY LABELS first)
  get_property(targets DIRECTORY unit/${unit} PROPERTY BUILDSYSTEM_TARGETS)
  foreach(target IN LISTS targets)
    if(target IN_LIST quick_tests)
      add_dependencies(first_tests ${target})
    endif()
  endforeach()
endforeach()
