set(cold node console/ credentials/ switching/ history/ traffic/ "consul/(check_runner|checks/|liveness/|login/|ui_redirect)"
         "ports/(access_monitor|admin|startup_probe_server)" "routing/(advertised_urls|space_cas|space_metrics_page)"
         "services/(deleted_spaces|etcd_layout|site_seeder|space_(admin_service|checks|messages|node|overrides|overview)|standby_service)"
         "zookeeper/(admin_|deferred_binder|dynamic_config_file|election_stats|empty_server_ports|ensemble_view|four_letter_words|initial_acl|join_detection)"
         "zookeeper/(monitor_metrics|quota_monitor|reconfig_handler|report_collector|server_info|server_list_watcher|x509_subject)")
quorate_library(server COLD ${cold} DEPS quorate_node quorate_backup quorate_monitor quorate_sql quorate_spaces quorate_worker quorate_journal)
quorate_tests(server)

# Embeds the console's files in the program as strings.
file(GLOB console_files CONFIGURE_DEPENDS console/static/*)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${console_files})
set(CONSOLE_FILES "")
foreach(file ${console_files})
  get_filename_component(name ${file} NAME)
  file(READ ${file} text)
  string(REPLACE "\n" ")file\"\nR\"file(\n" text "${text}")
  string(APPEND CONSOLE_FILES "{\"${name}\", R\"file(${text})file\"},\n")
endforeach()
configure_file(console/embedded_files.cc.in ${CMAKE_CURRENT_BINARY_DIR}/console_files.cc @ONLY)
target_sources(quorate_server PRIVATE ${CMAKE_CURRENT_BINARY_DIR}/console_files.cc)
