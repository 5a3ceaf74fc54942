# A separate library, so that the simulator can run it. From the layers that the simulator leaves out, it
# needs only the JSON scanner and the parser of IP addresses.
quorate_library(consul COLD login/ migration/ policy_templates "routes/(acl_|auth_method_|bindings|cluster_|legacy_acl_|login_|templated_policy_)"
                DEPS quorate_base quorate_env quorate_requests quorate_coord quorate_openssl lib::re2 lib::z quorate_msgpack)
if(QUORATE_SIM_ONLY)
  target_sources(quorate_consul PRIVATE ../json/scanner.cc ../../net/ip_address.cc)
else()
  target_link_libraries(quorate_consul PRIVATE quorate_frontend)
  quorate_tests(consul DEPS quorate_host)
endif()
