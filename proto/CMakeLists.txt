# The target quorate_proto holds the C++ code generated from proto/*/*.proto. Include the headers as "etcd/rpc.pb.h".
find_package(Protobuf REQUIRED)

file(GLOB protos CONFIGURE_DEPENDS RELATIVE ${CMAKE_CURRENT_SOURCE_DIR} ${CMAKE_CURRENT_SOURCE_DIR}/*/*.proto)
# Each generated file depends on all .proto files. There are few, and this covers every import.
list(TRANSFORM protos PREPEND ${CMAKE_CURRENT_SOURCE_DIR}/ OUTPUT_VARIABLE inputs)
set(generated "")
foreach(proto ${protos})
  string(REGEX REPLACE "\\.proto$" "" stem ${proto})
  set(outputs ${CMAKE_CURRENT_BINARY_DIR}/${stem}.pb.cc ${CMAKE_CURRENT_BINARY_DIR}/${stem}.pb.h)
  add_custom_command(
    OUTPUT ${outputs}
    COMMAND ${Protobuf_PROTOC_EXECUTABLE} --proto_path=${CMAKE_CURRENT_SOURCE_DIR} --cpp_out=${CMAKE_CURRENT_BINARY_DIR}
            ${proto}
    DEPENDS ${inputs}
    COMMENT "protoc ${proto}"
    VERBATIM)
  list(APPEND generated ${outputs})
endforeach()

# Only a few of the files hold the messages of frequent requests. The others are optimized less.
set(cold ${generated})
list(FILTER cold EXCLUDE REGEX "/(kv|keys|rpc|locks|transactions|v3lock|v3election|stored_request)\\.pb\\.")
list(REMOVE_ITEM generated ${cold})
add_custom_target(quorate_protoc DEPENDS ${generated} ${cold})
add_library(quorate_proto_cold OBJECT ${cold})
add_dependencies(quorate_proto_cold quorate_protoc)
target_include_directories(quorate_proto_cold SYSTEM PRIVATE ${CMAKE_CURRENT_BINARY_DIR} ${Protobuf_INCLUDE_DIRS})
target_link_libraries(quorate_proto_cold PRIVATE quorate_options)
target_compile_options(quorate_proto_cold PRIVATE -w)
quorate_compile_quickly(quorate_proto_cold cold)

add_library(quorate_proto STATIC ${generated} $<TARGET_OBJECTS:quorate_proto_cold>)
add_dependencies(quorate_proto quorate_protoc)
target_include_directories(quorate_proto SYSTEM PUBLIC ${CMAKE_CURRENT_BINARY_DIR} ${Protobuf_INCLUDE_DIRS})
target_link_libraries(quorate_proto PUBLIC lib::protobuf Threads::Threads)
# Disables warnings in generated code.
target_compile_options(quorate_proto PRIVATE -w)
