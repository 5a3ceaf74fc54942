quorate_library(undo COLD . DEPS quorate_toolkit quorate_backup)
quorate_tests(undo)
