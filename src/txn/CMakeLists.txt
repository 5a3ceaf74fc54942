# The cores of the commit protocols. They depend only on base/, so that the client library can include them.
quorate_library(txn DEPS quorate_base)
quorate_tests(txn OPTIMIZED)
