conclave_test(render_test SOURCES render_text_test.cc LINKS conclave_render LABELS core)
