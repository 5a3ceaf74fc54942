# A separate library, because quorate-drivers does not link the server.
quorate_library(sql_steps COLD . DEPS quorate_ledger_client)
