quorate_library(toolkit COLD . DEPS quorate_client quorate_backup)
quorate_tests(toolkit)
