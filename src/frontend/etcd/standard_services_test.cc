#include "frontend/etcd/standard_services.h"

#include <google/protobuf/descriptor.h>
#include <google/protobuf/descriptor.pb.h>
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "frontend/etcd/testing/frontend_fixture.h"
#include "grpc/health.pb.h"
#include "grpc/reflection.pb.h"

namespace quorate::frontend::etcd {
namespace {

using grpc::health::v1::HealthCheckResponse;
using grpc::reflection::v1::ServerReflectionRequest;
using grpc::reflection::v1::ServerReflectionResponse;

class StandardServicesTest : public FrontendTest {
 protected:
  // All that a stream answers to the messages, until its client has no more.
  template <class Answer>
  std::vector<Answer> Stream(const std::string& path, const std::vector<std::string>& messages, FakeCall* call) {
    const auto handler = frontend_.Open(path, *call);
    EXPECT_NE(handler, nullptr);
    for (const std::string& message : messages) handler->OnMessage(message);
    handler->OnHalfClose();
    executor_.RunReady();
    handler->OnDone();
    std::vector<Answer> answers;
    for (const std::string& sent : call->sent) EXPECT_TRUE(answers.emplace_back().ParseFromString(sent));
    return answers;
  }
  ServerReflectionResponse Reflect(const ServerReflectionRequest& request,
                                   const std::string& service = "grpc.reflection.v1.ServerReflection") {
    FakeCall call;
    const auto answers =
        Stream<ServerReflectionResponse>("/" + service + "/ServerReflectionInfo", {request.SerializeAsString()}, &call);
    EXPECT_EQ(answers.size(), 1u);
    EXPECT_TRUE(call.finished.has_value() && call.finished->ok());
    return answers.empty() ? ServerReflectionResponse() : answers.front();
  }
};

TEST_F(StandardServicesTest, TheServerIsHealthyAndOtherServicesAreUnknown) {
  for (const auto& [service, status] : {std::pair("", HealthCheckResponse::SERVING),
                                        std::pair("etcdserverpb.KV", HealthCheckResponse::SERVICE_UNKNOWN)}) {
    grpc::health::v1::HealthCheckRequest request;
    request.set_service(service);
    FakeCall check;
    const auto checked =
        Stream<HealthCheckResponse>("/grpc.health.v1.Health/Check", {request.SerializeAsString()}, &check);
    if (*service == '\0') {
      ASSERT_EQ(checked.size(), 1u);
      EXPECT_EQ(checked[0].status(), HealthCheckResponse::SERVING);
    } else {
      ExpectError(check.finished.value(), StatusCode::kNotFound, "unknown service");
    }
    FakeCall watch;
    const auto watched =
        Stream<HealthCheckResponse>("/grpc.health.v1.Health/Watch", {request.SerializeAsString()}, &watch);
    ASSERT_EQ(watched.size(), 1u);
    EXPECT_EQ(watched[0].status(), status);
    EXPECT_FALSE(watch.finished.has_value()) << "a watch stays open";
  }
}

TEST_F(StandardServicesTest, AServerWithoutLeaderIsHealthyAsInEtcd) {
  backend_.view()->leader = ReplicaId();
  backend_.view()->serving_state = coord::ServingState::kJoining;
  FakeCall call;
  EXPECT_EQ(Stream<HealthCheckResponse>("/grpc.health.v1.Health/Check", {""}, &call).size(), 1u);
}

TEST_F(StandardServicesTest, ReflectionListsTheServicesThatAreThere) {
  ServerReflectionRequest request;
  request.set_list_services("*");
  for (const char* service : {"grpc.reflection.v1.ServerReflection", "grpc.reflection.v1alpha.ServerReflection"}) {
    const ServerReflectionResponse answer = Reflect(request, service);
    ASSERT_GE(answer.list_services_response().service_size(), 10);
    for (const auto& listed : answer.list_services_response().service()) {
      EXPECT_TRUE(frontend_.HasService(listed.name())) << listed.name();
      ServerReflectionRequest symbol;
      symbol.set_file_containing_symbol(listed.name());
      EXPECT_GE(Reflect(symbol).file_descriptor_response().file_descriptor_proto_size(), 1) << listed.name();
    }
  }
}

TEST_F(StandardServicesTest, AFileComesWithAllThatItImports) {
  ServerReflectionRequest request;
  request.set_file_containing_symbol("etcdserverpb.KV.Range");
  const ServerReflectionResponse answer = Reflect(request);
  std::vector<std::string> names;
  for (const std::string& encoded : answer.file_descriptor_response().file_descriptor_proto()) {
    google::protobuf::FileDescriptorProto file;
    ASSERT_TRUE(file.ParseFromString(encoded));
    names.push_back(file.name());
  }
  EXPECT_EQ(names, (std::vector<std::string>{"etcd/rpc.proto", "etcd/kv.proto", "etcd/auth.proto"}));
  request.set_file_by_filename("etcd/kv.proto");
  EXPECT_EQ(Reflect(request).file_descriptor_response().file_descriptor_proto_size(), 1);
  EXPECT_EQ(Reflect(request).original_request().file_by_filename(), "etcd/kv.proto");
}

// So grpcurl can call it.
TEST_F(StandardServicesTest, ReflectionDescribesRangeStreamAsEtcdDoes) {
  ServerReflectionRequest request;
  request.set_file_containing_symbol("etcdserverpb.KV.RangeStream");
  const ServerReflectionResponse answer = Reflect(request);
  google::protobuf::DescriptorPool pool;
  const auto& files = answer.file_descriptor_response().file_descriptor_proto();
  for (auto encoded = files.rbegin(); encoded != files.rend(); ++encoded) {
    google::protobuf::FileDescriptorProto file;
    ASSERT_TRUE(file.ParseFromString(*encoded));
    ASSERT_NE(pool.BuildFile(file), nullptr);
  }
  const auto* method = pool.FindMethodByName("etcdserverpb.KV.RangeStream");
  ASSERT_NE(method, nullptr);
  EXPECT_EQ(method->input_type()->full_name(), "etcdserverpb.RangeRequest");
  EXPECT_EQ(method->output_type()->full_name(), "etcdserverpb.RangeStreamResponse");
  EXPECT_FALSE(method->client_streaming());
  EXPECT_TRUE(method->server_streaming());
}

TEST_F(StandardServicesTest, WhatIsNotThereIsNotFound) {
  ServerReflectionRequest request;
  request.set_file_containing_symbol("no.such.Thing");
  EXPECT_EQ(Reflect(request).error_response().error_code(), 5);
  request.set_file_by_filename("no.proto");
  EXPECT_EQ(Reflect(request).error_response().error_code(), 5);
  request.set_all_extension_numbers_of_type("etcdserverpb.RangeRequest");
  EXPECT_EQ(Reflect(request).all_extension_numbers_response().extension_number_size(), 0);
  FakeCall call;
  Stream<ServerReflectionResponse>("/grpc.reflection.v1.ServerReflection/ServerReflectionInfo", {""}, &call);
  EXPECT_EQ(call.finished->code(), StatusCode::kInvalidArgument);
}

}  // namespace
}  // namespace quorate::frontend::etcd
