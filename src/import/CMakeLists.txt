quorate_library(import COLD . DEPS quorate_backup quorate_toolkit)
