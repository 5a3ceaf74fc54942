quorate_library(import COLD . DEPS quorate_toolkit lib::snappy lib::z)
quorate_tests(import)
