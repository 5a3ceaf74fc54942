# A separate library, because the rest of txn/ does not depend on protobuf.
quorate_library(ledger_proto DEPS quorate_txn quorate_proto)
