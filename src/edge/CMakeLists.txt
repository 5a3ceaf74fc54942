quorate_library(edge DEPS quorate_base quorate_env quorate_coord)
quorate_tests(edge)
