# Tests clusters that span sites, with real processes and delayed links.
quorate_protocol_test(sites.layouts raft layouts_test.py)
quorate_protocol_test(sites.reads raft reads_test.py)
quorate_protocol_test(sites.standby raft standby_test.py)
quorate_protocol_test(sites.second_disaster raft second_disaster_test.py)
