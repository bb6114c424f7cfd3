# Most of what a small source costs is the headers that it includes. So CMake's unity build compiles the sources of a
# target many at a time, and each header is parsed once for all of them.
#
# Two names in anonymous namespaces that are alike then collide ("redefinition of"). Rename one, or have its source
# compiled by itself: set_source_files_properties(a.cc PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON).
# A source that lacks an #include may find it in the one before. `make tidy` compiles each by itself and tells.
option(CONCLAVE_BATCHES "compile several sources at a time; OFF compiles each by itself" ON)
set(CONCLAVE_BATCH_SIZE 64 CACHE STRING "the most sources in a batch, unless a room names its own batches; with fewer, a change compiles faster")
set(CONCLAVE_EDITING "" CACHE STRING "folders or files, such as recipes/lock, whose sources are each compiled by themselves")
foreach(place IN LISTS CONCLAVE_EDITING)
  if(NOT EXISTS ${PROJECT_SOURCE_DIR}/${place})
    message(WARNING "CONCLAVE_EDITING names '${place}', which does not exist. Name it from the top of the source tree.")
  endif()
endforeach()

# conclave_batch(TARGET source …): gives the target these sources, and has them compiled in batches.
# If a source has the property CONCLAVE_COPY, that file is compiled in its place.
function(conclave_batch target)
  foreach(source IN LISTS ARGN)
    get_source_file_property(is_apart ${source} SKIP_UNITY_BUILD_INCLUSION)
    get_source_file_property(copy ${source} CONCLAVE_COPY)
    cmake_path(ABSOLUTE_PATH source NORMALIZE)
    foreach(place IN LISTS CONCLAVE_EDITING PROJECT_BINARY_DIR)
      cmake_path(ABSOLUTE_PATH place BASE_DIRECTORY ${PROJECT_SOURCE_DIR})
      cmake_path(IS_PREFIX place ${source} NORMALIZE is_edited_or_generated)
      if(is_edited_or_generated)
        set(is_apart ON)
      endif()
    endforeach()
    if(copy)
      set(source ${copy})
    endif()
    if(is_apart)
      set_source_files_properties(${source} PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
    endif()
    target_sources(${target} PRIVATE ${source})
  endforeach()
  # With absolute paths in the batches, ccache would miss in every other clone. But within another project,
  # relative ones would put that project's folder on our include path.
  set_target_properties(${target} PROPERTIES UNITY_BUILD ${CONCLAVE_BATCHES} UNITY_BUILD_BATCH_SIZE ${CONCLAVE_BATCH_SIZE}
    UNITY_BUILD_RELOCATABLE ${PROJECT_IS_TOP_LEVEL})
endfunction()
