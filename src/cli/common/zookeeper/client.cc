#include "cli/common/zookeeper/client.h"

#include <algorithm>
#include <limits>

namespace quorate::cli::zookeeper {
namespace {

constexpr std::int32_t kRequestedSessionTimeoutMs = 30'000;
constexpr Milliseconds kEventWait{50};

}  // namespace

Result<Ensemble> EnsembleOf(const ConnectionArguments& arguments) {
  if (arguments.cert.empty() != arguments.key.empty()) {
    return Status::InvalidArgument("a certificate and its key are given together");
  }
  Result<std::shared_ptr<env::TlsContext>> tls = std::shared_ptr<env::TlsContext>();
  if (!arguments.cacert.empty() || !arguments.cert.empty() || arguments.insecure_skip_verify) {
    env::TlsOptions options;
    options.certificate_file = arguments.cert;
    options.key_file = arguments.key;
    options.ca_file = arguments.cacert;
    options.skip_verify = arguments.insecure_skip_verify;
    tls = env::TlsContext::Open(std::move(options));
    RETURN_IF_ERROR(tls.status());
  }
  const Result<std::vector<client::Endpoint>> servers = client::ParseEndpoints(arguments.endpoints, *tls);
  RETURN_IF_ERROR(servers.status());
  const Result<client::ClientOptions> who = OptionsOf(arguments);
  RETURN_IF_ERROR(who.status());
  return Ensemble{*servers, who->user.empty() ? "" : who->user + ":" + who->password,
                  std::chrono::ceil<Milliseconds>(std::chrono::nanoseconds(arguments.timeout_ns()))};
}

Result<std::unique_ptr<Client>> Client::Open(const Ensemble& ensemble) {
  std::string failures;
  for (const client::Endpoint& server : ensemble.servers) {
    Result<std::unique_ptr<Link>> link = Link::Dial(server, ensemble.timeout);
    Status status = link.status();
    if (link.ok()) {
      auto client = std::make_unique<Client>(*std::move(link));
      status = client->Greet(ensemble.login);
      if (status.ok()) return client;
    }
    failures += (failures.empty() ? "" : "; ") + status.message();
  }
  return Status::Unavailable("no server gives a session (" + failures + ")");
}

Client::~Client() {
  if (timeout_.count() <= 0 || unanswered_ != 0) return;
  BeginRequest(Op::kCloseSession);
  (void)Next();  // else it expires
}

Status Client::Greet(const std::string& login) {
  const std::string no_password(frontend::zookeeper::kPasswordBytes, '\0');
  JuteWriter(&request_).Int(0).Long(0).Int(kRequestedSessionTimeoutMs).Long(0).Buffer(no_password).Bool(false);
  EndRequest();
  RETURN_IF_ERROR(link_->Send(std::exchange(output_, {})));
  const Result<std::string> welcome = link_->Receive();
  RETURN_IF_ERROR(welcome.status());
  JuteReader in(*welcome);
  in.Int();  // the protocol's version
  timeout_ = Milliseconds(in.Int());
  if (timeout_.count() <= 0) return Garbled();
  if (login.empty()) return Status::Ok();
  BeginRequest(Op::kAuth).Int(0).Buffer("digest").Buffer(login);
  const Result<Reply> reply = Next();
  return reply.ok() && reply->code != Code::kOk ? link_->Failure("it refuses the user") : reply.status();
}

JuteWriter Client::BeginRequest(Op op) {
  EndRequest();
  ++unanswered_;
  xid_ = xid_ % std::numeric_limits<std::int32_t>::max() + 1;
  return JuteWriter(&request_).Int(op == Op::kPing ? frontend::zookeeper::kPingXid : xid_).Int(op);
}

void Client::EndRequest() {
  if (!request_.empty()) JuteWriter(&output_).Buffer(std::exchange(request_, {}));
}

Result<Client::Reply> Client::Next() {
  EndRequest();
  if (!output_.empty()) spoke_ = std::chrono::steady_clock::now();
  RETURN_IF_ERROR(link_->Send(std::exchange(output_, {})));
  for (Reply reply;;) {
    const Result<bool> is_reply = ReadFrame(&reply);
    RETURN_IF_ERROR(is_reply.status());
    if (*is_reply) return reply;
  }
}

Result<bool> Client::ReadFrame(Reply* reply) {
  const Result<std::string> frame = link_->Receive();
  RETURN_IF_ERROR(frame.status());
  JuteReader in(*frame);
  const bool event = in.Int() == frontend::zookeeper::kEventXid;
  seen_ = std::max<Revision>(seen_, in.Long());
  reply->code = static_cast<Code>(in.Int());
  if (event) {
    const std::int32_t type = in.Int();
    in.Int();  // the connection's state
    events_.push_back({type, std::string(in.Text())});
  } else {
    reply->body = in.rest();
    --unanswered_;
  }
  if (!in.ok() || unanswered_ < 0) return Garbled();
  return !event;
}

Result<Client::Reply> Client::AddWatch(const std::string& path, bool recursive) {
  BeginRequest(Op::kAddWatch).Buffer(path).Int(recursive ? 1 : 0);
  return Next();
}

Result<std::vector<Client::Event>> Client::Events() {
  if (std::chrono::steady_clock::now() - spoke_ > timeout_ / 3) {
    BeginRequest(Op::kPing);
    RETURN_IF_ERROR(Next().status());
  }
  Reply none;
  if (events_.empty() && link_->Readable(kEventWait)) RETURN_IF_ERROR(ReadFrame(&none).status());
  return std::exchange(events_, {});
}

}  // namespace quorate::cli::zookeeper
