# Apart from etcd's frontend, of which it needs the scanner of JSON alone: the simulator runs it too.
find_library(RE2_STATIC libre2.a REQUIRED)
find_library(ZLIB_STATIC libz.a REQUIRED)
quorate_library(consul DEPS quorate_base quorate_env quorate_coord quorate_openssl ${RE2_STATIC} ${ZLIB_STATIC})
if(QUORATE_SIM_ONLY)
  target_sources(quorate_consul PRIVATE ../json/scanner.cc ../json/utf8.cc)
else()
  target_link_libraries(quorate_consul PRIVATE quorate_frontend)
endif()
