# Registers the fuzz targets as tests in every preset except `fuzz`. mutate_main.cc drives them, and they link the preset's normal libraries.
add_library(fuzz_mutate OBJECT ${CMAKE_CURRENT_LIST_DIR}/mutate_main.cc)
target_include_directories(fuzz_mutate PUBLIC ${CMAKE_SOURCE_DIR}/tests)
target_link_libraries(fuzz_mutate PUBLIC quorate_server)

# `count` is the number of inputs, chosen so that each target runs for a few seconds.
file(GLOB targets CONFIGURE_DEPENDS ${CMAKE_CURRENT_LIST_DIR}/*_fuzz.cc)
foreach(target ${targets})
  string(REGEX REPLACE ".*/(.*)_fuzz\\.cc" "\\1" name ${target})
  set(count 5000)
  if(name MATCHES "^(command|consensus|log|peer|snapshot|websocket)$")
    set(count 1000000)
  elseif(name MATCHES "^(formats|gateway|grpc|http1|http2|jute|jwt|reply)$")
    set(count 50000)
  endif()
  add_executable(${name}_fuzz ${target})
  target_link_libraries(${name}_fuzz PRIVATE fuzz_mutate)
  if(name STREQUAL formats)
    target_link_libraries(${name}_fuzz PRIVATE quorate_import quorate_client_library)
  endif()
  target_compile_options(${name}_fuzz PRIVATE ${QUORATE_TEST_OPTIONS} -w)  # The `fuzz` preset reports their warnings.
  add_test(NAME fuzz.${name} COMMAND ${name}_fuzz ${count} ${CMAKE_CURRENT_LIST_DIR}/regressions/${name})
  set_tests_properties(fuzz.${name} PROPERTIES TIMEOUT 600)
endforeach()
