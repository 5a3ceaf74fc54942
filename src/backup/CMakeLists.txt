quorate_library(backup DEPS quorate_node quorate_spaces)
quorate_tests(backup)
