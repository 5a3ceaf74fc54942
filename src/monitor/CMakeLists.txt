quorate_library(monitor DEPS quorate_node quorate_dtx)
quorate_tests(monitor)
