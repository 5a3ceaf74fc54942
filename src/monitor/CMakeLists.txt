# Embeds the status page, a self-contained HTML file, in the program as a string.
set(page ${CMAKE_CURRENT_SOURCE_DIR}/status/page.html)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${page})
file(READ ${page} STATUS_PAGE)
string(REPLACE "\n" ")page\"\nR\"page(\n" STATUS_PAGE "${STATUS_PAGE}")
configure_file(status/page.cc.in ${CMAKE_CURRENT_BINARY_DIR}/status_page.cc @ONLY)
quorate_library(monitor DEPS quorate_node quorate_dtx)
target_sources(quorate_monitor PRIVATE ${CMAKE_CURRENT_BINARY_DIR}/status_page.cc)
quorate_tests(monitor)
