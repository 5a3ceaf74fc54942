quorate_library(coord ALONE large_variants.cc DEPS quorate_base quorate_store)
quorate_tests(coord DEPS rapidcheck)

find_package(benchmark QUIET)
if(benchmark_FOUND)  # built on request only
  add_executable(coord_bench EXCLUDE_FROM_ALL ${CMAKE_SOURCE_DIR}/bench/coord_bench.cc)
  target_link_libraries(coord_bench PRIVATE quorate_coord benchmark::benchmark)
endif()
