conclave_room(render
  SOURCES filler.cc gateway_templates.cc names.cc render_text.cc renderer.cc rules.cc template.cc
  DEPENDS base session registry
  LIBRARIES nlohmann_json::nlohmann_json)
