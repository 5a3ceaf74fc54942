// HTTP/2 with gRPC and plain requests on it: a whole connection from its first byte on. The service /q.S/ is an echo,
// all others are etcd's, with users.
//
// The first byte: how much arrives at a time, and, by its highest bit, whether the rest is the bytes of the connection
// or a list of frames (kind, flags, stream, payload with a length of one byte) that get the header they should have.
#include "base/codec.h"
#include "etcd/rpc.pb.h"
#include "fuzz/connection.h"
#include "fuzz/frontend.h"
#include "fuzz/http_service.h"
#include "net/server/h2_server_session.h"

namespace quorate::fuzz {
namespace {

constexpr std::string_view kPreface = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";
enum FrameKind : std::uint8_t { kData, kHeaders, kPriority, kReset, kSettings, kPush, kPing, kGoAway, kWindow, kMore };
constexpr std::uint8_t kEndStream = 1, kEndHeaders = 4;

// Answers each message with itself, more of it than it may when the method says so, or only after the end.
class Echo final : public net::CallHandler {
 public:
  Echo(net::ServerCall& call, std::string_view path, int* open)
      : call_(&call), large_(path.ends_with("Large")), late_(path.ends_with("Late")), open_(open) {
    ++*open_;
  }
  ~Echo() override { CHECK(call_ == nullptr) << "a call without an end"; }
  void OnMessage(std::string_view message) override {
    CHECK(call_ != nullptr && !half_closed_);
    if (late_) return call_->WhenRoom(net::AnswerSize::kLarge, [this] { call_->Send("late"); });
    call_->Reserve(message.size());
    call_->Send(large_ ? std::string(3000, 'x') : std::string(message));
  }
  void OnHalfClose() override {
    CHECK(call_ != nullptr && !half_closed_);
    half_closed_ = true;
    if (!late_) call_->Finish(large_ ? Status::InvalidArgument("50% \n") : Status::Ok());
  }
  void OnWritable() override { CHECK(call_ != nullptr); }
  void OnDone() override {
    CHECK(call_ != nullptr) << "two ends";
    call_ = nullptr;
    --*open_;
  }

 private:
  net::ServerCall* call_;
  const bool large_, late_;
  bool half_closed_ = false;
  int* open_;
};

class Service final : public net::GrpcService, public net::HttpService {
 public:
  std::unique_ptr<net::CallHandler> Open(std::string_view path, net::ServerCall& call) override {
    if (!path.starts_with("/q.S/")) return etcd().Open(path, call);
    return std::make_unique<Echo>(call, path, &open);
  }
  bool HasService(std::string_view service) const override { return service == "q.S"; }
  void Handle(const net::HttpRequest& request, std::function<void(net::HttpResponse)> done) override {
    return etcd().Handle(request, std::move(done));
  }
  std::unique_ptr<net::HttpHandler> OpenHttp(net::HttpRequest& request, net::HttpExchange& exchange) override {
    return request.target.starts_with("/v3/") ? etcd().OpenHttp(request, exchange) : echo.OpenHttp(request, exchange);
  }
  void Turn() {
    if (frontend_) frontend_->RunReady();
  }
  int open = 0;
  HttpEcho echo;

 private:
  frontend::etcd::EtcdFrontend& etcd() {
    if (!frontend_) frontend_.emplace();
    return frontend_->etcd();
  }
  std::optional<Frontend> frontend_;  // made for whoever asks for it
};

std::string FramesOf(std::string_view list) {
  std::string out(kPreface);
  for (Reader r(list); r.ok() && !r.AtEnd();) {
    const std::uint8_t kind = r.Get8(), flags = r.Get8(), stream = r.Get8();
    const std::string_view payload = r.GetRaw(std::min<std::size_t>(r.Get8(), r.rest().size()));
    out.append(1, 0).append(1, 0).append(1, static_cast<char>(payload.size()));
    out.append(1, static_cast<char>(kind)).append(1, static_cast<char>(flags));
    out.append(3, 0).append(1, static_cast<char>(stream)).append(payload);
  }
  return out;
}

std::string Frame(std::uint8_t kind, std::uint8_t flags, std::uint8_t stream, const std::string& payload) {
  Writer w;
  w.Put8(kind);
  w.Put8(flags);
  w.Put8(stream);
  w.Put8(static_cast<std::uint8_t>(payload.size()));
  w.PutRaw(payload);
  return std::move(w).Take();
}
std::string Field(std::string_view name, std::string_view value) {  // HPACK without tables
  Writer w;
  w.Put8(0);
  w.PutBytes(name);
  w.PutBytes(value);
  return std::move(w).Take();
}
std::string CallOf(std::uint8_t stream, const std::string& path, const std::string& more) {
  return Frame(
      kHeaders, kEndHeaders, stream,
      "\x83\x86" + Field(":path", path) + Field("te", "trailers") + Field("content-type", "application/grpc") + more);
}
std::string Call(std::uint8_t stream, const std::string& method, const std::string& more = "") {
  return CallOf(stream, "/q.S/" + method, more);
}
std::string Message(std::uint8_t stream, const std::string& text, std::uint8_t flags = kEndStream) {
  return Frame(kData, flags, stream, std::string(4, '\0') + static_cast<char>(text.size()) + text);
}
std::string CallAs(std::string_view token, std::uint8_t stream, const std::string& method,
                   const google::protobuf::MessageLite& request) {
  return CallOf(stream, "/etcdserverpb." + method, Field("token", token)) +
         Message(stream, request.SerializeAsString());
}
std::string Plain(std::uint8_t stream, std::string_view method, std::uint8_t flags = 0) {
  return Frame(kHeaders, kEndHeaders | flags, stream, Field(":method", method) + Field(":path", "/health"));
}

}  // namespace

std::vector<std::string> Seeds() {
  const std::string settings = Frame(kSettings, 0, 0, "");
  const std::string tiny_window = Frame(kSettings, 0, 0, std::string("\0\4\0\0\0\1", 6));
  const std::string open_window = Frame(kWindow, 0, 1, std::string("\0\0\1\0", 4));
  const std::string ping = Frame(kPing, 0, 0, "pingpong");
  const std::string cancel = Frame(kReset, 0, 1, std::string("\0\0\0\x08", 4));
  const std::string unary = settings + Call(1, "Echo") + Message(1, "hello");
  etcdserverpb::PutRequest put;
  put.set_key("a/2");
  put.set_lease(Frontend::kLease);
  etcdserverpb::WatchRequest watch;
  watch.mutable_create_request()->set_key("a/2");
  etcdserverpb::AuthenticateRequest show;
  show.set_name("ann");
  show.set_password("annpw");
  return {"\x7f" + unary,
          "\x7f" + settings + CallAs(Frontend::kAnnToken, 1, "Watch/Watch", watch) +
              CallAs(Frontend::kRootToken, 3, "KV/Put", put) + CallAs("", 5, "Auth/Authenticate", show),
          "\x03" + unary + Call(3, "Echo", Field("grpc-timeout", "1n")) + Message(3, "again", 0),
          "\x7f" + tiny_window + Call(1, "Large") + Message(1, "a") + open_window + open_window,
          "\x7f" + settings + Call(1, "Late") + Message(1, "a", 0) + Message(1, "b", 0) + cancel + Call(3, "Echo"),
          "\x7f" + settings + Call(1, "Large") + Call(3, "Large") + Message(1, "a", 0) + Message(3, "a") + cancel,
          "\x7f" + settings + ping + ping + ping + ping + Frame(kGoAway, 0, 0, std::string(8, '\0')),
          "\x7f" + settings + Call(1, "Echo", Field("grpc-encoding", "gzip") + Field("token", "t")) + Message(1, "z"),
          "\x7f" + settings + Plain(1, "GET", kEndStream) + Plain(3, "POST") + Frame(kData, kEndStream, 3, "{}"),
          "\x7f" + tiny_window + Plain(1, "POST") + Frame(kData, 0, 1, "{") + cancel + Plain(3, "HEAD", kEndStream),
          "\xff" + FramesOf(unary)};
}

void Run(std::string_view input) {
  if (input.empty()) return;
  const auto how = static_cast<unsigned char>(input[0]);
  const std::string bytes = how >= 128 ? std::string(input.substr(1)) : FramesOf(input.substr(1));
  const std::size_t piece = (how & 127u) + 1u;
  Service service;
  Connection(&service, &service, [&service] { service.Turn(); }).Serve<net::H2ServerSession>(bytes, piece, 8 * piece);
  CHECK(service.open == 0) << service.open;
  CHECK(service.echo.open == 0) << service.echo.open;
}

}  // namespace quorate::fuzz
