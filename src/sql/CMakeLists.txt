quorate_library(sql COLD . DEPS quorate_node quorate_monitor)
quorate_tests(sql)
add_subdirectory(steps)
add_subdirectory(drivers)
