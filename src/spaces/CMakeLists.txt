quorate_library(spaces DEPS quorate_host quorate_worker quorate_txn)
quorate_tests(spaces)
