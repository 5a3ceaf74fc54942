quorate_library(requests COLD request_log DEPS quorate_base quorate_env)
quorate_tests(requests)
