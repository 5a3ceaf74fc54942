quorate_library(import COLD . DEPS quorate_toolkit)
quorate_tests(import)
