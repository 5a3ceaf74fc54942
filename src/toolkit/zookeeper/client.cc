#include "toolkit/zookeeper/client.h"

#include <algorithm>
#include <limits>

namespace quorate::cli::zookeeper {
namespace {

constexpr std::int32_t kRequestedSessionTimeoutMs = 30'000;
constexpr Milliseconds kEventWait{50};

}  // namespace

Result<Ensemble> EnsembleOf(const ConnectionArguments& arguments) {
  if (arguments.cert.empty() != arguments.key.empty()) {
    return Status::InvalidArgument("a client certificate and its key must be given together");
  }
  Result<std::shared_ptr<env::TlsContext>> tls = std::shared_ptr<env::TlsContext>();
  if (!arguments.cacert.empty() || !arguments.cert.empty() || arguments.insecure_skip_verify ||
      !arguments.insecure_transport) {
    env::TlsOptions options;
    options.certificate_file = arguments.cert;
    options.key_file = arguments.key;
    options.ca_file = arguments.cacert;
    options.skip_verify = arguments.insecure_skip_verify;
    tls = env::TlsContext::Open(std::move(options));
    RETURN_IF_ERROR(tls.status());
  }
  ASSIGN_OR_RETURN(const std::vector<client::Endpoint> servers, client::ParseEndpoints(arguments.endpoints, *tls));
  ASSIGN_OR_RETURN(const client::ClientOptions credentials, OptionsOf(arguments));
  return Ensemble{servers, credentials.user.empty() ? "" : credentials.user + ":" + credentials.password,
                  std::chrono::ceil<Milliseconds>(std::chrono::nanoseconds(arguments.timeout_ns()))};
}

Result<std::unique_ptr<Client>> Client::Open(const Ensemble& ensemble) {
  std::string failures;
  for (const client::Endpoint& server : ensemble.servers) {
    Result<std::unique_ptr<Connection>> connection = Connection::Dial(server, ensemble.timeout);
    Status status = connection.status();
    if (connection.ok()) {
      auto client = std::make_unique<Client>(*std::move(connection));
      status = client->Handshake(ensemble.login);
      if (status.ok()) return client;
    }
    failures += (failures.empty() ? "" : "; ") + status.message();
  }
  return Status::Unavailable("cannot open a session on any server (" + failures + ")");
}

Client::~Client() {
  if (session_timeout_.count() <= 0 || pending_replies_ != 0) return;
  BeginRequest(Op::kCloseSession);
  (void)NextReply();  // On failure, the session simply expires.
}

Status Client::Handshake(const std::string& login) {
  const std::string no_password(frontend::zookeeper::kPasswordBytes, '\0');
  JuteWriter(&request_).Int(0).Long(0).Int(kRequestedSessionTimeoutMs).Long(0).Buffer(no_password).Bool(false);
  EndRequest();
  RETURN_IF_ERROR(connection_->Send(std::exchange(output_, {})));
  ASSIGN_OR_RETURN(const std::string connect_response, connection_->Receive());
  JuteReader in(connect_response);
  in.Int();  // The protocol version.
  session_timeout_ = Milliseconds(in.Int());
  if (session_timeout_.count() <= 0) return MalformedReplyError();
  if (login.empty()) return Status::Ok();
  BeginRequest(Op::kAuth).Int(0).Buffer("digest").Buffer(login);
  const Result<Reply> reply = NextReply();
  return reply.ok() && reply->code != Code::kOk ? connection_->Failure("the server rejected the user's credentials")
                                                : reply.status();
}

JuteWriter Client::BeginRequest(Op op) {
  EndRequest();
  ++pending_replies_;
  xid_ = xid_ % std::numeric_limits<std::int32_t>::max() + 1;
  return JuteWriter(&request_).Int(op == Op::kPing ? frontend::zookeeper::kPingXid : xid_).Int(op);
}

void Client::EndRequest() {
  if (!request_.empty()) JuteWriter(&output_).Buffer(std::exchange(request_, {}));
}

Result<Client::Reply> Client::NextReply() {
  EndRequest();
  if (!output_.empty()) last_send_ = std::chrono::steady_clock::now();
  RETURN_IF_ERROR(connection_->Send(std::exchange(output_, {})));
  for (Reply reply;;) {
    RETURN_IF_ERROR(PingIfSilent());
    ASSIGN_OR_RETURN(const bool is_reply, ReadFrame(&reply));
    if (is_reply) return reply;
  }
}

// Under a rate limit, a reply may take longer than the timeout. The server then answers a ping at once, and needs one
// to go on with a long backlog.
Status Client::PingIfSilent() {
  const Milliseconds silence = std::min(connection_->timeout() / 2, session_timeout_ / 4);
  // The first call may only find out that nothing more has arrived, without waiting.
  if (connection_->Readable(Milliseconds(0)) || connection_->Readable(silence)) return Status::Ok();

  std::string ping;
  JuteWriter(&ping).Count(2 * sizeof(std::int32_t)).Int(frontend::zookeeper::kPingXid).Int(Op::kPing);
  ++extra_pings_;
  return connection_->Send(ping);
}

Result<bool> Client::ReadFrame(Reply* reply) {
  ASSIGN_OR_RETURN(const std::string frame, connection_->Receive());
  JuteReader in(frame);
  const std::int32_t xid = in.Int();
  if (xid == frontend::zookeeper::kPingXid && extra_pings_ > 0) {
    --extra_pings_;
    return false;
  }

  const bool is_event = xid == frontend::zookeeper::kEventXid;
  last_zxid_ = std::max<Revision>(last_zxid_, in.Long());
  reply->code = static_cast<Code>(in.Int());
  if (is_event) {
    const std::int32_t type = in.Int();
    in.Int();  // The connection state.
    events_.push_back({type, std::string(in.String())});
  } else {
    reply->body = in.rest();
    --pending_replies_;
  }
  if (!in.ok() || pending_replies_ < 0) return MalformedReplyError();
  return !is_event;
}

Result<Client::Reply> Client::AddWatch(const std::string& path, bool recursive) {
  BeginRequest(Op::kAddWatch).Buffer(path).Int(recursive ? 1 : 0);
  return NextReply();
}

Result<std::vector<Client::Event>> Client::PollEvents() {
  if (std::chrono::steady_clock::now() - last_send_ > session_timeout_ / 3) {
    BeginRequest(Op::kPing);
    RETURN_IF_ERROR(NextReply().status());
  }
  Reply unused;
  if (events_.empty() && connection_->Readable(kEventWait)) RETURN_IF_ERROR(ReadFrame(&unused).status());
  return std::exchange(events_, {});
}

}  // namespace quorate::cli::zookeeper
