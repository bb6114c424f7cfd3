conclave_room(render
  SOURCES gateway_templates.cc names.cc render_text.cc renderer.cc rules.cc template.cc
  DEPENDS base session registry)
