# The page's files are a source of their own, so that a change of a script compiles nothing else.
file(GLOB page_files CONFIGURE_DEPENDS page/*.html page/*.css page/*.js page/*.svg)
set(embedded ${CMAKE_CURRENT_BINARY_DIR}/page_files.cc)
add_custom_command(OUTPUT ${embedded}
  COMMAND ${CMAKE_COMMAND} "-DFILES=${page_files}" -DOUTPUT=${embedded} -P ${CMAKE_CURRENT_SOURCE_DIR}/embed_page.cmake
  DEPENDS ${page_files} embed_page.cmake
  COMMENT "embedding the console's page" VERBATIM)

conclave_room(console
  SOURCES acting/action.cc acting/carry_out.cc acting/overriding.cc acting/silencing.cc
          reading/silence.cc reading/silence_rules.cc reading/findings.cc reading/informer.cc
          reading/hosts.cc reading/key_cache.cc reading/left_drains.cc reading/permissions.cc reading/state_cache.cc
          reading/planned_absences.cc reading/status.cc reading/store_reading.cc
          serving/access.cc serving/fleet_pages.cc serving/key_pages.cc serving/logins.cc
          serving/page_text.cc serving/pages.cc serving/site.cc ${embedded}
  DEPENDS base api inspect client machine session lock failover semaphore rollout once tasks registry http tls
  LIBRARIES OpenSSL::Crypto nlohmann_json::nlohmann_json)
conclave_optimize_lightly(conclave_console)
