find_library(NGHTTP2_LIBRARY NAMES libnghttp2.a nghttp2 REQUIRED)
find_library(URING_LIBRARY NAMES liburing.a uring REQUIRED)

quorate_library(net DEPS quorate_base quorate_env quorate_requests quorate_boost ${NGHTTP2_LIBRARY} ${URING_LIBRARY})
quorate_tests(net)
add_subdirectory(grpc_cpp_test)
