# Two-phase commit with databases: its cores. Nothing but base/, so that the client library takes it along.
quorate_library(txn DEPS quorate_base)
quorate_tests(txn OPTIMIZED)
