conclave_room(render
  SOURCES gateway_templates.cc render_text.cc
  DEPENDS base registry)
