quorate_library(sql DEPS quorate_client quorate_node quorate_monitor)
quorate_tests(sql)
add_subdirectory(steps)
add_subdirectory(drivers)
