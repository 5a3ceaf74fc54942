#include "frontend/etcd/standard_services.h"

#include <google/protobuf/descriptor.h>
#include <google/protobuf/descriptor.pb.h>

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "frontend/etcd/common/errors.h"
#include "grpc/health.pb.h"
#include "grpc/reflection.pb.h"
#include "grpc/reflection_v1alpha.pb.h"

namespace quorate::frontend::etcd {
namespace {

using google::protobuf::DescriptorPool;
using google::protobuf::FileDescriptor;
using grpc::health::v1::HealthCheckResponse;
using grpc::reflection::v1::ServerReflectionRequest;
using grpc::reflection::v1::ServerReflectionResponse;

// What the client port answers, for clients that ask what there is.
constexpr const char* kServices[] = {"etcdserverpb.Auth",
                                     "etcdserverpb.Cluster",
                                     "etcdserverpb.KV",
                                     "etcdserverpb.Lease",
                                     "etcdserverpb.Maintenance",
                                     "etcdserverpb.Watch",
                                     "grpc.health.v1.Health",
                                     "grpc.reflection.v1.ServerReflection",
                                     "grpc.reflection.v1alpha.ServerReflection",
                                     "quorate.v1.Backups",
                                     "quorate.v1.Keys",
                                     "quorate.v1.Locks",
                                     "quorate.v1.Spaces",
                                     "quorate.v1.Transactions",
                                     "quorate.v1.Znodes",
                                     "quoratepb.Cluster",
                                     "v3electionpb.Election",
                                     "v3lockpb.Lock"};

// A file that has nothing but a service is in the link, and so among the descriptors, only if something names it.
[[gnu::used]] const void* const kReflectionV1Alpha = &descriptor_table_grpc_2freflection_5fv1alpha_2eproto;

// A stream whose client may be slow: what it asks while too much waits for it is not answered before some was taken.
class StreamOfAnswers : public net::CallHandler {
 public:
  explicit StreamOfAnswers(net::ServerCall& call) : call_(&call) {}
  void OnMessage(std::string_view message) final {
    if (call_ == nullptr) return;
    if (call_->queued_bytes() > net::kCallQueueCapBytes) return End(TooManyRequests());
    Answer(message);
  }
  void OnDone() final { call_ = nullptr; }

 protected:
  virtual void Answer(std::string_view message) = 0;
  bool open() const { return call_ != nullptr; }
  void Send(const google::protobuf::MessageLite& message) { call_->Send(message.SerializeAsString()); }
  void End(const Status& status) {
    if (call_ != nullptr) FinishCall(*std::exchange(call_, nullptr), status);
  }

 private:
  net::ServerCall* call_;  // null once the call is over
};

// The health does not change while the server runs: a watch is told once, and stays open.
class HealthWatch final : public StreamOfAnswers {
 public:
  using StreamOfAnswers::StreamOfAnswers;
  void OnHalfClose() override {
    if (!asked_) End(MissingRequest());
  }

 private:
  void Answer(std::string_view message) override {
    if (std::exchange(asked_, true)) return;
    grpc::health::v1::HealthCheckRequest request;
    if (!request.ParseFromArray(message.data(), static_cast<int>(message.size()))) {
      return End(MalformedRequest(request.GetTypeName()));
    }
    HealthCheckResponse answer;
    answer.set_status(request.service().empty() ? HealthCheckResponse::SERVING : HealthCheckResponse::SERVICE_UNKNOWN);
    Send(answer);
  }
  bool asked_ = false;
};

// `file` and what it imports, what is imported first.
void AddFiles(const FileDescriptor& file, std::vector<const FileDescriptor*>* files) {
  if (std::find(files->begin(), files->end(), &file) != files->end()) return;
  for (int i = 0; i < file.dependency_count(); ++i) AddFiles(*file.dependency(i), files);
  files->push_back(&file);
}

class Reflection final : public StreamOfAnswers {
 public:
  using StreamOfAnswers::StreamOfAnswers;
  void OnHalfClose() override { End(Status::Ok()); }

 private:
  void Answer(std::string_view message) override {
    ServerReflectionResponse answer;
    ServerReflectionRequest& request = *answer.mutable_original_request();
    if (!request.ParseFromArray(message.data(), static_cast<int>(message.size()))) {
      return End(MalformedRequest(request.GetTypeName()));
    }
    answer.set_valid_host(request.host());
    const DescriptorPool& pool = *DescriptorPool::generated_pool();
    switch (request.message_request_case()) {
      case ServerReflectionRequest::kListServices:
        for (const char* name : kServices) answer.mutable_list_services_response()->add_service()->set_name(name);
        break;
      case ServerReflectionRequest::kFileByFilename:
        AddFile(pool.FindFileByName(request.file_by_filename()), request.file_by_filename(), &answer);
        break;
      case ServerReflectionRequest::kFileContainingSymbol:
        AddFile(pool.FindFileContainingSymbol(request.file_containing_symbol()), request.file_containing_symbol(),
                &answer);
        break;
      case ServerReflectionRequest::kFileContainingExtension:
        AddFile(nullptr, request.file_containing_extension().containing_type(), &answer);
        break;
      case ServerReflectionRequest::kAllExtensionNumbersOfType:
        if (pool.FindMessageTypeByName(request.all_extension_numbers_of_type()) == nullptr) {
          AddFile(nullptr, request.all_extension_numbers_of_type(), &answer);
        } else {  // nothing here is extended
          answer.mutable_all_extension_numbers_response()->set_base_type_name(request.all_extension_numbers_of_type());
        }
        break;
      case ServerReflectionRequest::MESSAGE_REQUEST_NOT_SET:
        return End(Status::InvalidArgument("invalid MessageRequest: not set"));
    }
    Send(answer);
  }

  static void AddFile(const FileDescriptor* file, const std::string& asked, ServerReflectionResponse* answer) {
    if (file == nullptr) {
      answer->mutable_error_response()->set_error_code(static_cast<int>(StatusCode::kNotFound));
      answer->mutable_error_response()->set_error_message("unknown: " + asked);
      return;
    }
    std::vector<const FileDescriptor*> files;
    AddFiles(*file, &files);
    for (auto each = files.rbegin(); each != files.rend(); ++each) {
      google::protobuf::FileDescriptorProto described;
      (*each)->CopyTo(&described);
      described.SerializeToString(answer->mutable_file_descriptor_response()->add_file_descriptor_proto());
    }
  }
};

}  // namespace

void CheckHealth(std::string_view message, const Reply& reply) {
  grpc::health::v1::HealthCheckRequest request;
  if (!ParseRequest(message, &request, reply)) return;
  if (!request.service().empty()) return reply.Fail(Status::NotFound("unknown service"));
  HealthCheckResponse answer;
  answer.set_status(HealthCheckResponse::SERVING);
  reply.Send(answer);
}

std::unique_ptr<net::CallHandler> OpenHealthWatch(net::ServerCall& call) {
  return std::make_unique<HealthWatch>(call);
}

std::unique_ptr<net::CallHandler> OpenReflection(net::ServerCall& call) {
  return std::make_unique<Reflection>(call);
}

}  // namespace quorate::frontend::etcd
