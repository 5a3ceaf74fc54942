# Runs the images on a real kubelet, and the packages under a real systemd. Each test says why if it has to skip.
quorate_labelled_test(lab.kubelet matrix raft /usr/bin/python3 ${CMAKE_CURRENT_SOURCE_DIR}/kubelet_test.py)
quorate_labelled_test(lab.systemd matrix raft /usr/bin/python3 ${CMAKE_CURRENT_SOURCE_DIR}/systemd_test.py)
set_tests_properties(lab.kubelet lab.systemd PROPERTIES SKIP_RETURN_CODE 77 RUN_SERIAL TRUE)
