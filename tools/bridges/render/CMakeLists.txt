conclave_room(render
  SOURCES filler.cc gateway_templates.cc names.cc render_text.cc renderer.cc rules.cc template.cc
          driver/render_job.cc driver/rendered_file.cc
  DEPENDS base client machine session registry runner
  LIBRARIES nlohmann_json::nlohmann_json)
target_include_directories(conclave_render SYSTEM PUBLIC ${CONCLAVE_MUSTACHE_INCLUDE_DIR})
conclave_optimize_lightly(conclave_render)
