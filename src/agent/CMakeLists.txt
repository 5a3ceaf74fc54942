quorate_library(agent COLD . DEPS quorate_toolkit quorate_server)
quorate_tests(agent)
