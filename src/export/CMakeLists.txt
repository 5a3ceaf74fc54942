quorate_library(export COLD . DEPS quorate_backup quorate_consul quorate_toolkit quorate_msgpack)
