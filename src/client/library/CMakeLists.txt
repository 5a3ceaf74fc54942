quorate_library(client_library DEPS quorate_client quorate_txn)
target_include_directories(quorate_client_library PUBLIC ${PROJECT_SOURCE_DIR}/include)
# When a std::variant is moved, g++ 12 falsely reports its inactive members as uninitialized (GCC bug 80635).
target_compile_options(quorate_client_library PRIVATE -Wno-maybe-uninitialized)
quorate_tests(client_library)
add_subdirectory(standalone)
