conclave_batch(driver conclave_render_driver driver/file_access.cc driver/host_lookup.cc driver/render_job.cc
  driver/rendered_file.cc driver/source.cc)
conclave_room(render
  SOURCES filler.cc gateway_templates.cc names.cc render_text.cc renderer.cc rules.cc template.cc ${driver}
  DEPENDS base client machine session registry runner
  LIBRARIES nlohmann_json::nlohmann_json)
