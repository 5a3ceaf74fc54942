# Builds a program that tests the etcd port with the gRPC C++ client. It is separate, because gRPC is slow to compile and link.
find_package(Protobuf REQUIRED)
if(NOT GRPC_CPP_PLUGIN OR NOT GRPC_CPP_LIBRARY)
  message(STATUS "no gRPC C++: its tests are left out (tools/install-packages test)")
  return()
endif()

set(protos kv auth rpc)
set(generated "")
set(inputs "")
foreach(proto ${protos})
  list(APPEND inputs ${CMAKE_SOURCE_DIR}/proto/etcd/${proto}.proto)
  list(APPEND generated ${CMAKE_CURRENT_BINARY_DIR}/etcd/${proto}.pb.cc)
endforeach()
list(APPEND generated ${CMAKE_CURRENT_BINARY_DIR}/etcd/rpc.grpc.pb.cc)
add_custom_command(
  OUTPUT ${generated}
  COMMAND ${Protobuf_PROTOC_EXECUTABLE} --cpp_out=${CMAKE_CURRENT_BINARY_DIR} --grpc_out=${CMAKE_CURRENT_BINARY_DIR}
          --plugin=protoc-gen-grpc=${GRPC_CPP_PLUGIN} -I ${CMAKE_SOURCE_DIR}/proto etcd/kv.proto etcd/auth.proto etcd/rpc.proto
  DEPENDS ${inputs}
  COMMENT "protoc with grpc_cpp_plugin"
  VERBATIM)
# The messages are generated again, because quorate_proto links the static libprotobuf and gRPC links the shared one.
add_executable(grpc_api grpc_api.cc grpc_api_client.cc ${generated})
target_include_directories(grpc_api SYSTEM PRIVATE ${CMAKE_CURRENT_BINARY_DIR})
target_compile_options(grpc_api PRIVATE -Wall -Wextra -Wshadow ${QUORATE_TEST_OPTIONS})
target_link_libraries(grpc_api PRIVATE quorate_grpc protobuf::libprotobuf Threads::Threads)
set_source_files_properties(${generated} PROPERTIES COMPILE_OPTIONS "-w")
