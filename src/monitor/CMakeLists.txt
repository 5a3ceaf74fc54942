quorate_library(monitor COLD health/ report/ status/ metrics/recovery_report DEPS quorate_node)
quorate_tests(monitor)
