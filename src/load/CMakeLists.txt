# The load generator is fully optimized, so that it leaves the cores to the servers that it measures.
quorate_library(load DEPS quorate_toolkit quorate_client_library)
quorate_tests(load)
