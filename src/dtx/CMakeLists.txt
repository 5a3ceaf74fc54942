# Expresses the ledger of transactions over databases as etcd requests. Used by the server, and by tools that run against an etcd.
quorate_library(dtx DEPS quorate_base quorate_txn quorate_proto)
