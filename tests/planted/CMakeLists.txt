# Configuring only learns which sources the tables name. Their rows are checked when a test is built, so that a stale
# row never keeps the product from building.
file(GLOB tables CONFIGURE_DEPENDS *.bugs)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${tables})
set(sources)
foreach(table IN LISTS tables)
  file(STRINGS ${table} places REGEX "^  in [^ ]+\\.cc$")
  list(TRANSFORM places REPLACE "^  in " "")
  foreach(source IN LISTS places)
    if(EXISTS ${PROJECT_SOURCE_DIR}/${source} AND NOT source IN_LIST sources)
      list(APPEND sources ${source})
    endif()
  endforeach()
endforeach()
set_property(GLOBAL PROPERTY CONCLAVE_PLANTED_SOURCES ${sources})

set(out ${PROJECT_BINARY_DIR}/planted)
list(TRANSFORM sources PREPEND ${PROJECT_SOURCE_DIR}/ OUTPUT_VARIABLE originals)
list(TRANSFORM sources PREPEND ${out}/ OUTPUT_VARIABLE copies)
add_custom_command(OUTPUT ${out}/stamp BYPRODUCTS ${out}/include/planted_bugs.h ${copies}
  COMMAND ${CMAKE_COMMAND} -DROOT=${PROJECT_SOURCE_DIR} -DOUT=${out} -P ${CMAKE_CURRENT_SOURCE_DIR}/plant.cmake
  COMMAND ${CMAKE_COMMAND} -E touch ${out}/stamp
  DEPENDS plant.cmake planted_bugs.h.in ${tables} ${originals}
  COMMENT "Planting the bugs of tests/planted in copies of the sources" VERBATIM)
add_custom_target(plant_bugs DEPENDS ${out}/stamp)

add_library(bug_switches INTERFACE)
target_include_directories(bug_switches INTERFACE ${out}/include)
add_dependencies(bug_switches plant_bugs)

# From here on, a target of the calling folder that lists a source with planted bugs gets the copy from conclave_batch().
# Such a target must link bug_switches. With every switch off, a copy does what its source does.
function(conclave_use_planted_copies)
  get_property(sources GLOBAL PROPERTY CONCLAVE_PLANTED_SOURCES)
  foreach(source IN LISTS sources)
    set(copy ${PROJECT_BINARY_DIR}/planted/${source})
    set_source_files_properties(${PROJECT_SOURCE_DIR}/${source} PROPERTIES CONCLAVE_COPY ${copy})
    set_source_files_properties(${copy} PROPERTIES GENERATED ON)
  endforeach()
endfunction()

add_test(NAME planting COMMAND python3 ${CMAKE_CURRENT_SOURCE_DIR}/plant_test.py)
