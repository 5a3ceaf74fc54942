quorate_library(lifecycle COLD . DEPS quorate_host)
quorate_tests(lifecycle)
