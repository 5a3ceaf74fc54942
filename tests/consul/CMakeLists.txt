# Consul's ports from outside. With QUORATE_REAL_CONSUL=1 the same tests run against Consul 1.8.7.

get_directory_property(suites TESTS)
set_property(TEST ${suites} PROPERTY SKIP_RETURN_CODE 77)
