# Tests the server with the gRPC C++ client. Separate from net_test, because gRPC is slow to compile and link.
find_package(Protobuf REQUIRED)
if(NOT GRPC_CPP_PLUGIN OR NOT GRPC_CPP_LIBRARY)
  message(STATUS "no gRPC C++: its tests are left out (tools/install-packages test)")
  return()
endif()

set(generated ${CMAKE_CURRENT_BINARY_DIR}/echo.pb.cc ${CMAKE_CURRENT_BINARY_DIR}/echo.pb.h
              ${CMAKE_CURRENT_BINARY_DIR}/echo.grpc.pb.cc ${CMAKE_CURRENT_BINARY_DIR}/echo.grpc.pb.h)
add_custom_command(
  OUTPUT ${generated}
  COMMAND protobuf::protoc --cpp_out=${CMAKE_CURRENT_BINARY_DIR} --grpc_out=${CMAKE_CURRENT_BINARY_DIR}
          --plugin=protoc-gen-grpc=${GRPC_CPP_PLUGIN} -I ${CMAKE_CURRENT_SOURCE_DIR} echo.proto
  DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/echo.proto
  VERBATIM)
add_executable(net_grpc_cpp_test grpc_cpp_test.cc ${generated})
target_include_directories(net_grpc_cpp_test SYSTEM PRIVATE ${CMAKE_CURRENT_BINARY_DIR})
target_link_libraries(net_grpc_cpp_test PRIVATE quorate_net quorate_grpc protobuf::libprotobuf gtest gtest_main)
target_compile_options(net_grpc_cpp_test PRIVATE ${QUORATE_TEST_OPTIONS})
set_source_files_properties(${generated} PROPERTIES COMPILE_OPTIONS "-w")
add_dependencies(unit_tests net_grpc_cpp_test)
quorate_add_test(net_grpc_cpp net_grpc_cpp_test)
