quorate_library(fleet DEPS quorate_host quorate_edge quorate_txn)
quorate_tests(fleet)
