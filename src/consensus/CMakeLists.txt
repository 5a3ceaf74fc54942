quorate_library(consensus DEPS quorate_base)
quorate_tests(consensus OPTIMIZED DEPS rapidcheck)
