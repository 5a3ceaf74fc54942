#include "frontend/etcd/http/gateway_call.h"

#include <google/protobuf/io/coded_stream.h>
#include <google/protobuf/message.h>

#include <algorithm>
#include <utility>

#include "base/json_string.h"
#include "base/time_units.h"
#include "coord/errors.h"
#include "frontend/etcd/calls/fence_metadata.h"
#include "frontend/etcd/calls/heartbeat_metadata.h"
#include "frontend/etcd/calls/unary_call.h"
#include "frontend/etcd/common/call_auth.h"
#include "frontend/etcd/common/errors.h"
#include "frontend/json/reader.h"
#include "frontend/json/scanner.h"
#include "frontend/json/writer.h"
#include "net/http/grpc.h"
#include "net/reactor.h"
#include "requests/request.h"

namespace quorate::frontend::etcd {
namespace {

constexpr const char* kJson = "application/json";

struct HttpStatus {
  int code;
  const char* text;
};

HttpStatus HttpStatusOf(StatusCode code) {
  switch (code) {
    case StatusCode::kOk:
      return {200, "OK"};
    case StatusCode::kCancelled:
      return {408, "Request Timeout"};
    case StatusCode::kInvalidArgument:
    case StatusCode::kOutOfRange:
      return {400, "Bad Request"};
    case StatusCode::kDeadlineExceeded:
      return {504, "Gateway Timeout"};
    case StatusCode::kNotFound:
      return {404, "Not Found"};
    case StatusCode::kAlreadyExists:
    case StatusCode::kAborted:
      return {409, "Conflict"};
    case StatusCode::kPermissionDenied:
      return {403, "Forbidden"};
    case StatusCode::kUnauthenticated:
      return {401, "Unauthorized"};
    case StatusCode::kResourceExhausted:
      return {429, "Too Many Requests"};
    case StatusCode::kFailedPrecondition:
      return {412, "Precondition Failed"};
    case StatusCode::kUnimplemented:
      return {501, "Not Implemented"};
    case StatusCode::kUnavailable:
      return {503, "Service Unavailable"};
    case StatusCode::kUnknown:
    case StatusCode::kInternal:
    case StatusCode::kDataLoss:
      break;
  }
  return {500, "Internal Server Error"};
}

std::string OutcomeField(const Status& status) {
  const std::optional<bool> run = MayHaveRun(status);
  return run ? std::string(R"(,"may_have_happened":)") + (*run ? "true" : "false") : "";
}

// Names the failures that clients must recognize, and that share their status code with others.
std::string ReasonField(const Status& status) {
  // The lock and election services report every error as UNKNOWN, and do not name it.
  if (status.code() == StatusCode::kFailedPrecondition && status.reason() == Reason::kFenced)
    return R"(,"reason":"FENCED")";
  switch (status.reason()) {
    case Reason::kInvalidAuthToken:
    case Reason::kAuthRevisionOld:
    case Reason::kUserNameEmpty:
      return R"(,"reason":"STALE_LOGIN")";
    default:
      return "";
  }
}

// The last line of a stream that fails; nothing ends it, as in etcd.
std::string ErrorLine(const Status& status, const std::string& more_fields) {
  const HttpStatus http = HttpStatusOf(status.code());
  std::string line = "{\"error\":{\"grpc_code\":" + std::to_string(static_cast<int>(status.code())) +
                     ",\"http_code\":" + std::to_string(http.code) + ",\"message\":";
  AppendJsonString(status.message(), JsonEscaping::kGo, &line);
  return line + more_fields + ",\"http_status\":\"" + http.text + "\"}}";
}

Status DeadlineExceeded() {
  return {StatusCode::kDeadlineExceeded, "context deadline exceeded"};
}

net::HttpResponse Success() {
  net::HttpResponse response;
  response.content_type = kJson;
  response.headers.emplace_back("Grpc-Metadata-Content-Type", "application/grpc");
  AddCrossOriginHeaders(&response);
  return response;
}

// What a page's script can say of itself when it opens a websocket: "Bearer, TOKEN", as if both were protocols.
std::optional<std::string> TokenAmongProtocols(const net::HttpHeaders& headers) {
  const std::string* protocols = net::FindHeader(headers, "sec-websocket-protocol");
  constexpr std::string_view kBearer = "Bearer,";
  if (protocols == nullptr || !protocols->starts_with(kBearer)) return std::nullopt;
  const std::size_t token = protocols->find_first_not_of(' ', kBearer.size());
  return token == std::string::npos ? std::nullopt : std::optional(protocols->substr(token));
}

}  // namespace

net::HttpResponse ErrorResponse(const Status& status) {
  net::HttpResponse response;
  response.status = HttpStatusOf(status.code()).code;
  response.content_type = kJson;
  std::string message;
  AppendJsonString(status.message(), JsonEscaping::kGo, &message);
  response.body = "{\"error\":" + message + ",\"message\":" + message +
                  ",\"code\":" + std::to_string(static_cast<int>(status.code()));
  response.body += OutcomeField(status) + "}";
  AddCrossOriginHeaders(&response);
  return response;
}

// With or without the prefix that etcd's gateway wants, and of all lines together: no fence may go unseen.
std::optional<std::string> OwnMetadata(const net::HttpHeaders& headers, std::string_view wanted) {
  constexpr std::string_view kOfMetadata = "grpc-metadata-";
  std::optional<std::string> all;
  for (const auto& [name, value] : headers) {
    if (std::string_view(name).substr(name.starts_with(kOfMetadata) ? kOfMetadata.size() : 0) != wanted) continue;
    (all ? all->append(",") : all.emplace()).append(value);
  }
  return all;
}

void AddCrossOriginHeaders(net::HttpResponse* response) {
  response->headers.emplace_back("Access-Control-Allow-Headers", "accept, content-type, authorization");
  response->headers.emplace_back("Access-Control-Allow-Methods", "POST, GET, OPTIONS, PUT, DELETE");
  response->headers.emplace_back("Access-Control-Allow-Origin", "*");
}

net::HttpResponse PlainText(int status, std::string text) {
  net::HttpResponse response;
  response.status = status;
  response.body = std::move(text);
  response.headers.emplace_back("X-Content-Type-Options", "nosniff");
  return response;
}

void GatewayCall::Start() {
  if (!goes_on_) heartbeat_ns_ = HeartbeatIntervalNs(OwnMetadata(headers_, kHeartbeatMetadata).value_or(""));
  if (heartbeat_ns_ != 0) ArmHeartbeat();
  if (const Status good = SetDeadline(); !good.ok()) return Fail(good);
  if (deadline_ns_ != 0 && net::Reactor::NowNs() >= deadline_ns_) return Fail(DeadlineExceeded());
  if (!goes_on_) Open();
}

void GatewayCall::ArmHeartbeat() {
  heartbeat_timer_ = executor_.After(heartbeat_ns_, [this] {
    heartbeat_timer_ = 0;
    if (state_.finished || state_.has_parts) return;
    ArmHeartbeat();
    if (state_.begun && queued_bytes() != 0) return;  // The client is not reading.
    BeginResponse();
    exchange_.Write("\n");
  });
}

void GatewayCall::BeginResponse() {
  if (!std::exchange(state_.begun, true)) exchange_.Begin(WithOwnHeaders(Success()));
}

void GatewayCall::Open() {
  std::string error;
  std::optional<std::string> first = NextRequest(&error);
  if (!error.empty()) {
    return Fail({method_.takes_stream ? StatusCode::kUnknown : StatusCode::kInvalidArgument, std::move(error)});
  }
  if (!first.has_value() && goes_on_) return;
  handler_ = open_(method_.grpc_path, *this);
  if (handler_ == nullptr) return Fail(NotAvailable("this method does not exist"));
  if (!first.has_value() && !method_.takes_stream) first.emplace();  // no body is an empty message
  if (first.has_value() && !state_.finished) handler_->OnMessage(*first);
  if (!first.has_value()) return HalfClose();
  Feed();
}

Status GatewayCall::SetDeadline() {
  const std::string* timeout = net::FindHeader(headers_, "grpc-timeout");
  if (timeout == nullptr) return Status::Ok();
  const std::optional<std::uint64_t> wait_ns = net::ParseTimeout(*timeout);
  if (!wait_ns.has_value()) return Status::InvalidArgument("invalid grpc-timeout: " + *timeout);
  deadline_ns_ = net::Reactor::NowNs() + *wait_ns;
  timer_ = executor_.After(*wait_ns, [this] {
    timer_ = 0;
    Finish(DeadlineExceeded());
    HandlerDone();
  });
  return Status::Ok();
}

std::optional<std::string> GatewayCall::NextRequest(std::string* error) {
  json::Document document{body_, {}};
  if (json::ScanNext(&document, &read_, error) != json::Scanned::kValue) return std::nullopt;
  const std::unique_ptr<google::protobuf::Message> message(method_.request->New());
  json::OnUnknownField on_unknown;  // etcd's routes ignore unknown fields silently, as etcd does.
  if (method_.grpc_path.starts_with("/quorate")) on_unknown = std::bind_front(&UnknownFields::Add, &unknown_fields_);
  if (!json::ReadMessage(document, message.get(), error, on_unknown)) return std::nullopt;
  return message->SerializeAsString();
}

net::HttpResponse GatewayCall::WithOwnHeaders(net::HttpResponse response) const {
  if (std::string names = unknown_fields_.HeaderValue(); !names.empty())
    response.headers.emplace_back(kUnknownFieldsHeader, std::move(names));
  if (heartbeat_ns_ != 0) response.headers.emplace_back(kHeartbeatMetadata, std::to_string(NsToMs(heartbeat_ns_)));
  return response;
}

void GatewayCall::Feed() {
  if (!method_.takes_stream) return HalfClose();
  while (!state_.finished && !state_.half_closed && queued_bytes() <= net::kCallQueueCapBytes) {
    std::string error;  // what follows in a stream and is no request ends it, as in etcd
    const std::optional<std::string> request = NextRequest(&error);
    if (!request.has_value() && error.empty() && goes_on_) return;
    if (!request.has_value()) return HalfClose();
    handler_->OnMessage(*request);
  }
}

void GatewayCall::HalfClose() {
  if (std::exchange(state_.half_closed, true) || state_.finished) return;
  handler_->OnHalfClose();
}

void GatewayCall::OnBody(std::string_view line) {
  if (state_.finished || state_.half_closed) return;
  body_.erase(0, std::exchange(read_, 0)).append(line);
  handler_ == nullptr ? Open() : Feed();
}

void GatewayCall::OnWritable() {
  if (handler_ == nullptr || state_.finished) return;
  handler_->OnWritable();
  if (!state_.half_closed) Feed();
}

void GatewayCall::OnDone() {
  state_.finished = true;
  CancelTimers();
  HandlerDone();
}

void GatewayCall::HandlerDone() {
  const std::unique_ptr<net::CallHandler> handler = std::move(handler_);
  if (handler != nullptr) handler->OnDone();
}

void GatewayCall::CancelTimers() {
  if (timer_ != 0) executor_.Cancel(std::exchange(timer_, 0));
  if (heartbeat_timer_ != 0) executor_.Cancel(std::exchange(heartbeat_timer_, 0));
}

bool GatewayCall::AppendAsJson(std::string message, std::string* json) {
  const std::unique_ptr<google::protobuf::Message> answer(method_.response->New());
  google::protobuf::io::CodedInputStream input(reinterpret_cast<const std::uint8_t*>(message.data()),
                                               static_cast<int>(message.size()));
  input.SetRecursionLimit(json::kMessageDepthMax);
  if (!answer->ParseFromCodedStream(&input)) {
    Fail(Status::Internal("the answer is malformed"));
    return false;
  }
  message = {};
  json::AppendMessage(*answer, json);
  return true;
}

void GatewayCall::Send(std::string message) {
  std::string text = method_.gives_stream ? "{\"result\":" : "";
  if (state_.finished || !AppendAsJson(std::move(message), &text)) return;
  if (!method_.gives_stream) {
    answer_ = std::move(text);
    return;
  }
  BeginResponse();
  text += "}\n";
  exchange_.Write(std::move(text));
}

// Joins the parts into one object. Adjacent parts that consist of the same repeated field become one list.
void GatewayCall::SendPart(std::string&& part, std::size_t bytes_after) {
  std::string object;
  if (state_.finished || !AppendAsJson(std::move(part), &object)) return;
  std::string_view fields = std::string_view(object).substr(1, object.size() - 2);
  std::string text = std::exchange(state_.has_parts, true) ? "," : "{";
  BeginResponse();
  const std::string previous_list = std::exchange(open_list_, {});
  if (fields.ends_with(']') && bytes_after > 0) {
    open_list_ = fields.substr(0, fields.find('[') + 1);
    fields.remove_suffix(1);
  }
  if (fields.starts_with(previous_list)) {
    fields.remove_prefix(previous_list.size());
  } else {
    text = "],";
  }
  text.append(fields).append(bytes_after == 0 ? "}" : "");
  exchange_.Write(std::move(text));
}

void GatewayCall::Finish(const Status& status) {
  if (state_.finished) return;
  if (!status.ok()) return Fail(status);
  state_.finished = true;
  net::HttpResponse response = WithOwnHeaders(Success());
  if (!method_.gives_stream && !state_.begun) {
    response.body = answer_.has_value() ? std::move(*answer_) : "{}";
    return exchange_.Respond(std::move(response));
  }
  if (!std::exchange(state_.begun, true)) exchange_.Begin(response);
  if (!method_.gives_stream && !state_.has_parts) exchange_.Write(std::move(answer_).value_or("{}"));
  exchange_.End();
}

void GatewayCall::Fail(const Status& status) {
  if (std::exchange(state_.finished, true)) return;
  if (request() != nullptr) request()->outcome = status.code();
  const bool wants_details = heartbeat_ns_ != 0;  // Other clients expect etcd's fields.
  if (!state_.begun) {
    net::HttpResponse response = ErrorResponse(status);
    if (wants_details) response.body.insert(response.body.size() - 1, ReasonField(status));
    exchange_.Respond(WithOwnHeaders(std::move(response)));
    return;
  }
  if (state_.has_parts) {
    exchange_.Abort();
    return;
  }
  exchange_.Write(ErrorLine(status, wants_details ? OutcomeField(status) + ReasonField(status) : ""));
  exchange_.End();
}

void GatewayCall::WhenRoom(net::AnswerSize size, std::function<void()> start) {
  if (!state_.finished) exchange_.WhenRoom(size, std::move(start));
}

void GatewayCall::Reserve(std::size_t bytes) {
  if (!state_.finished) exchange_.Reserve(bytes);
}

std::optional<std::string> GatewayCall::metadata(std::string_view lower_case_name) const {
  if (lower_case_name == kGatewayMetadata) return std::string();
  if (lower_case_name == kSpaceMetadata || lower_case_name == kStalenessMetadata ||
      lower_case_name == kHeartbeatMetadata ||
      std::find(kFenceMetadata.begin(), kFenceMetadata.end(), lower_case_name) != kFenceMetadata.end()) {
    return OwnMetadata(headers_, lower_case_name);
  }
  if (const std::string* given = net::FindHeader(headers_, "grpc-metadata-" + std::string(lower_case_name))) {
    return *given;
  }
  if (lower_case_name != "token" && lower_case_name != "authorization") return std::nullopt;
  const std::string* given = net::FindHeader(headers_, "authorization");
  if (given == nullptr) return TokenAmongProtocols(headers_);
  constexpr std::string_view kBearer = "Bearer ";
  std::string_view token = *given;
  if (token.starts_with(kBearer)) token.remove_prefix(kBearer.size());
  return std::string(token);
}

}  // namespace quorate::frontend::etcd
