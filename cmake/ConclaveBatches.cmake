# Most of what a small source costs is the headers that it includes. So the sources of a target are compiled many at a
# time: a generated file includes them one after another, and each header is parsed once for all of them.
#
# Two names in anonymous namespaces that are alike then collide ("redefinition of"). Rename one, or have its source
# compiled by itself: set_source_files_properties(a.cc PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON).
# A source that lacks an #include may find it in the one before. `make tidy` compiles each by itself and tells.
#
# CMake's own UNITY_BUILD writes absolute paths, by which ccache would miss in every other clone.
option(CONCLAVE_BATCHES "compile several sources at a time; OFF compiles each by itself" ON)
set(CONCLAVE_BATCH_SIZE 64 CACHE STRING "the most sources in a batch; with fewer, a change of one source compiles faster")
set(CONCLAVE_EDITING "" CACHE STRING "folders or files, such as recipes/lock, whose sources are each compiled by themselves")
foreach(place IN LISTS CONCLAVE_EDITING)
  if(NOT EXISTS ${PROJECT_SOURCE_DIR}/${place})
    message(WARNING "CONCLAVE_EDITING names '${place}', which does not exist. Name it from the top of the source tree.")
  endif()
endforeach()

# conclave_batch(RESULT NAME source …): puts into RESULT what the target NAME is to compile for these sources.
# If a source has the property CONCLAVE_COPY, that file is compiled in its place.
function(conclave_batch result name)
  set(alone)
  set(together)
  foreach(source IN LISTS ARGN)
    get_filename_component(path "${source}" ABSOLUTE)
    get_source_file_property(apart "${path}" SKIP_UNITY_BUILD_INCLUSION)
    foreach(place IN LISTS CONCLAVE_EDITING)
      set(edited ${PROJECT_SOURCE_DIR}/${place})
      cmake_path(IS_PREFIX edited "${path}" NORMALIZE is_edited)
      if(is_edited)
        set(apart ON)
      endif()
    endforeach()
    string(FIND "${path}" ${PROJECT_BINARY_DIR}/ generated)
    get_source_file_property(copy "${path}" CONCLAVE_COPY)
    if(copy)
      set(source ${copy})
    endif()
    if(NOT CONCLAVE_BATCHES OR apart OR generated EQUAL 0 OR source MATCHES "^\\$<")
      list(APPEND alone "${source}")
    elseif(copy)
      file(RELATIVE_PATH path ${CMAKE_CURRENT_BINARY_DIR}/batches ${copy})
      list(APPEND together ${path})
    else()
      file(RELATIVE_PATH path ${PROJECT_SOURCE_DIR} ${path})
      list(APPEND together ${path})
    endif()
  endforeach()

  # Of equal length, so that no source is left over for a batch of its own.
  list(LENGTH together count)
  math(EXPR batches "(${count} + ${CONCLAVE_BATCH_SIZE} - 1) / ${CONCLAVE_BATCH_SIZE}")
  set(begin 0)
  set(number 0)
  while(begin LESS count)
    math(EXPR number "${number} + 1")
    math(EXPR end "${count} * ${number} / ${batches}")
    math(EXPR length "${end} - ${begin}")
    list(SUBLIST together ${begin} ${length} members)
    set(begin ${end})
    set(batch ${CMAKE_CURRENT_BINARY_DIR}/batches/${name}_${number}.cc)
    list(TRANSFORM members REPLACE "(.+)" "#include \"\\1\"\n" OUTPUT_VARIABLE lines)
    string(JOIN "" lines ${lines})
    file(CONFIGURE OUTPUT ${batch} CONTENT "${lines}" @ONLY)
    set_source_files_properties(${batch} PROPERTIES INCLUDE_DIRECTORIES ${PROJECT_SOURCE_DIR})
    list(APPEND alone ${batch})
    foreach(member IN LISTS members)
      set_property(GLOBAL PROPERTY "CONCLAVE_BATCH ${name} ${member}" ${members})
    endforeach()
  endwhile()
  set(${result} ${alone} PARENT_SCOPE)
endfunction()

# conclave_batch_of(RESULT NAME source): the sources that the target NAME compiles as one with this source, which is
# among them. All are relative to the project.
function(conclave_batch_of result name source)
  get_property(members GLOBAL PROPERTY "CONCLAVE_BATCH ${name} ${source}")
  if(NOT members)
    set(members ${source})
  endif()
  set(${result} ${members} PARENT_SCOPE)
endfunction()
