quorate_library(fleet DEPS quorate_host quorate_txn)
quorate_tests(fleet)
