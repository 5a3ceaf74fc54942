quorate_library(worker DEPS quorate_base quorate_env quorate_coord)
quorate_tests(worker)
