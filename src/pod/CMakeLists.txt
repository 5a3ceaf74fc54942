quorate_library(pod COLD . DEPS quorate_toolkit quorate_server)
quorate_tests(pod)
