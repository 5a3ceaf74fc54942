quorate_library(fleet DEPS quorate_host quorate_worker quorate_txn)
quorate_tests(fleet)
