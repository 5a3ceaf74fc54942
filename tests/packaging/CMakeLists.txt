# Tests the Debian packages on a minimal system, and the image as a container. Both tests need root, and are skipped without it.
quorate_process_test(packaging.debian debian_test.py)
quorate_process_test(packaging.image image_test.py)
set_tests_properties(packaging.debian packaging.image PROPERTIES SKIP_RETURN_CODE 77)
