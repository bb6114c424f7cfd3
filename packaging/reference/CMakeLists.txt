# Not installed: it writes the manual's pages of commands and flags. See `make docs`. And the man pages.
conclave_program(conclave-reference SOURCES main.cc man_pages.cc markdown.cc LINKS conclave_cli conclave_conclaved)
conclave_optimize_barely(conclave-reference)
add_test(NAME reference_test COMMAND conclave-reference --check ${PROJECT_SOURCE_DIR}/docs)
set_tests_properties(reference_test PROPERTIES TIMEOUT 60)
