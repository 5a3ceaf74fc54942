#include "server/membership/join.h"

#include <poll.h>

#include <algorithm>
#include <array>
#include <boost/asio/ip/tcp.hpp>
#include <chrono>
#include <memory>
#include <span>
#include <thread>
#include <utility>

#include "base/log.h"
#include "env/posix/peer_frame.h"
#include "env/posix/peer_handshake.h"
#include "env/posix/socket_wire.h"
#include "env/posix/tls_context.h"

namespace quorate::server {
namespace {

constexpr std::size_t kAnswerBytesMax = 1 << 20;
constexpr auto kPatience = std::chrono::seconds(3);  // with one member
constexpr auto kPause = std::chrono::milliseconds(500);
constexpr int kRoundsBetweenWords = 60;
constexpr int kRefusalRounds = 6;  // a member that has just been added is not known everywhere at the same moment

// TLS over a connected socket, for one who may block until the deadline.
class PatientTls {
 public:
  PatientTls(int fd, env::TlsContext& context, const std::string& host)
      : fd_(fd), until_(std::chrono::steady_clock::now() + kPatience), wire_(fd), session_(context.Dial(wire_, host)) {}

  // How many bytes; 0: none, and why() says why.
  std::size_t Read(std::span<char> into) {
    return Do([&] { return session_->Read(into); });
  }
  bool Write(std::string_view bytes) {
    while (!bytes.empty()) {
      const std::size_t n = Do([&] { return session_->Write(bytes); });
      if (n == 0) return false;
      bytes.remove_prefix(n);
    }
    return true;
  }
  bool Shake() {
    Do([&] { return session_->Handshake(); });
    return session_->established();
  }
  const std::string& why() const { return session_->failure(); }

 private:
  using State = env::TlsSession::State;

  template <class Step>
  std::size_t Do(Step step) {
    for (;;) {
      const env::TlsSession::Outcome outcome = step();
      const bool waits = outcome.state == State::kWantRead || outcome.state == State::kWantWrite;
      if (outcome.bytes > 0 || !waits) return outcome.bytes;
      const auto left = std::chrono::ceil<std::chrono::milliseconds>(until_ - std::chrono::steady_clock::now());
      pollfd wanted{fd_, static_cast<short>(outcome.state == State::kWantRead ? POLLIN : POLLOUT), 0};
      if (left.count() <= 0 || ::poll(&wanted, 1, static_cast<int>(left.count())) == 0) return 0;
    }
  }

  const int fd_;
  const std::chrono::steady_clock::time_point until_;
  env::SocketWire wire_;
  std::unique_ptr<env::TlsSession> session_;
};

// One question to one member; why there is no answer.
class Question {
 public:
  Question(const HostPort& member, env::TlsContext* tls) : member_(member), tls_context_(tls) {}

  Result<JoinAnswer> Ask(const std::string& request) {
    stream_.expires_after(kPatience);
    stream_.connect(member_.host, std::to_string(member_.port));
    if (!stream_) return Failed("cannot connect");
    if (tls_context_ != nullptr) {
      boost::system::error_code ignored;
      stream_.socket().non_blocking(true, ignored);
      tls_.emplace(stream_.socket().native_handle(), *tls_context_, member_.host);
      if (!tls_->Shake()) return Failed("no TLS with it");
    }
    const env::PeerFrameHeader header =
        env::EncodePeerFrameHeader(env::PeerFrameKind::kJoin, env::kPeerHandshakeVersion, request);
    if (!Write(std::string(header.data(), header.size()) + request)) return Failed("cannot ask");
    env::PeerFrameParser parser(env::kPeerHandshakeVersion, kAnswerBytesMax);
    std::array<char, 4096> buffer;
    while (const std::size_t n = Read(buffer)) {
      std::string_view input(buffer.data(), n);
      const std::optional<env::PeerFrame> frame = parser.Next(&input);
      if (!frame && parser.error() == nullptr) continue;
      if (frame && frame->kind == env::PeerFrameKind::kReject) return Failed(Rejected(frame->payload.view()));
      if (frame && frame->payload.empty()) return Failed("it has yet to learn itself who the members are now");
      std::optional<JoinAnswer> answer;
      if (frame && frame->kind == env::PeerFrameKind::kJoinAnswer) answer = DecodeJoinAnswer(frame->payload.view());
      if (!answer) return Failed("does not answer as a member of this version does");
      return *std::move(answer);
    }
    return Failed("no answer");
  }

 private:
  Status Failed(const std::string& what) {
    std::string why = stream_.error() ? stream_.error().message() : "";
    if (tls_ && !tls_->why().empty()) why = tls_->why();
    return Status::Unavailable(member_.ToString() + ": " + what + (why.empty() ? "" : ": " + why));
  }
  static std::string Rejected(std::string_view payload) {
    if (env::DecodePeerReject(payload) == env::PeerRejection::kNeedsTls) {
      return "it wants TLS: give this member --peer-cert-file, --peer-key-file and --peer-trusted-ca-file";
    }
    return "it refuses to answer";
  }
  bool Write(const std::string& bytes) {
    if (tls_) return tls_->Write(bytes);
    stream_.write(bytes.data(), static_cast<std::streamsize>(bytes.size()));
    stream_.flush();
    return static_cast<bool>(stream_);
  }
  std::size_t Read(std::span<char> into) {
    if (tls_) return tls_->Read(into);
    return stream_.get(into[0]) ? 1 : 0;
  }

  const HostPort& member_;
  env::TlsContext* const tls_context_;  // may be null
  boost::asio::ip::tcp::iostream stream_;
  std::optional<PatientTls> tls_;
};

void Accept(JoinAnswer answer, ServeConfig* config) {
  config->cluster = answer.cluster;
  config->token = std::move(answer.token);
  config->self = answer.self;
  config->initial_voters.clear();
  config->members = std::move(answer.members);
  for (Member& member : config->members) {
    if (member.id == config->self) {
      member.name = config->name;
    } else {
      config->initial_voters.push_back(member.id);
    }
  }
}

}  // namespace

std::vector<coord::MemberInfo> InfosOf(const ServeConfig& config) {
  std::vector<coord::MemberInfo> out;
  out.reserve(config.members.size());
  for (const Member& member : config.members) {
    out.push_back({member.id, member.name, {PeerUrl(config, member.peer)}, {}, false});
  }
  return out;
}

std::vector<Member> AddressesOf(const std::vector<coord::MemberInfo>& members) {
  std::vector<Member> out;
  for (const coord::MemberInfo& info : members) {
    for (const std::string& url : info.peer_urls) {
      const Result<HostPort> peer = ParseAddress(url);
      if (!peer.ok()) continue;
      out.push_back({info.id, info.name, *peer});
      break;
    }
  }
  return out;
}

JoinAnswer AnswerJoin(const JoinRequest& request, const JoinHost& host) {
  JoinAnswer answer;
  if (request.protocol != host.protocol) {
    answer.refusal = "the cluster runs " + host.protocol + ": start this member with --protocol " + host.protocol;
    return answer;
  }
  if (request.feature_level < host.feature_level) {
    answer.refusal = "the cluster is at feature level " + std::to_string(host.feature_level) + ", this build knows " +
                     std::to_string(request.feature_level) + ": use the build that the others run, or a newer one";
    return answer;
  }
  for (const coord::MemberInfo& member : host.members) {
    const std::vector<Member> addresses = AddressesOf({member});
    if (addresses.empty() || addresses.front().peer != request.peer) continue;
    if (!member.name.empty()) {
      answer.refusal = "member " + member.name + " at " + request.peer.ToString() +
                       " has started before, with another data directory. Bring that directory back; or, if it is "
                       "lost, replace the member: quorate member replace " +
                       member.name + " NEW-NAME --peer " + request.peer.ToString();
      return answer;
    }
    answer.cluster = host.cluster;
    answer.token = host.token;
    answer.self = member.id;
    answer.members = AddressesOf(host.members);
    return answer;
  }
  answer.unknown = true;
  answer.refusal =
      "you are not a member: run quorate member add " + request.name + " --peer " + request.peer.ToString() + " first";
  return answer;
}

Status AskToJoin(ServeConfig* config) {
  if (config->join->empty()) {
    return Status::InvalidArgument("--join: --initial-cluster must name peer addresses of the running cluster");
  }
  if (config->advertise_peer.port == 0) {
    return Status::InvalidArgument(
        "--join: say with --listen-peer HOST:PORT (and --advertise-peer) where the others reach this member");
  }
  std::shared_ptr<env::TlsContext> tls;
  if (config->peer_tls.enabled()) {
    Result<std::shared_ptr<env::TlsContext>> opened = env::TlsContext::Open(config->peer_tls);
    if (!opened.ok()) return Status::InvalidArgument("--peer-cert-file: " + opened.status().message());
    tls = *std::move(opened);
  }
  const std::string request =
      EncodeJoinRequest({config->name, config->advertise_peer, std::string(consensus::ProtocolName(config->protocol)),
                         coord::kFeatureLevelMax});
  for (int refusals = 0;;) {
    std::string refusal, silence;
    for (const HostPort& member : *config->join) {
      Result<JoinAnswer> answer = Question(member, tls.get()).Ask(request);
      if (!answer.ok()) {
        silence = answer.status().message();
      } else if (answer->refusal.empty()) {
        LogInfo("member " + config->name + " joins, as " + member.ToString() + " says");
        Accept(*std::move(answer), config);
        return Status::Ok();
      } else {
        refusal = answer->refusal;
        if (!answer->unknown && !config->returns) refusals = kRefusalRounds;
      }
    }
    if (config->returns && !refusal.empty()) {
      if (refusals++ % kRoundsBetweenWords == 0) {
        LogInfo("member " + config->name + " waits until the others have let it in under a new id");
      }
    } else if (!refusal.empty() && ++refusals >= kRefusalRounds) {
      return Status::FailedPrecondition("--join: " + refusal);
    }
    if (refusal.empty()) LogWarn("joining: nobody answers yet (" + silence + "); trying again");
    std::this_thread::sleep_for(kPause);
  }
}

Result<std::vector<JoinAnswer>> AskEachOnce(const ServeConfig& config, const std::vector<HostPort>& members) {
  const Result<std::shared_ptr<env::TlsContext>> tls =
      config.peer_tls.enabled() ? env::TlsContext::Open(config.peer_tls) : std::shared_ptr<env::TlsContext>();
  if (!tls.ok()) return Status::InvalidArgument("--peer-cert-file: " + tls.status().message());
  const std::string request =
      EncodeJoinRequest({config.name, config.advertise_peer, std::string(consensus::ProtocolName(config.protocol)),
                         coord::kFeatureLevelMax});
  std::vector<JoinAnswer> answers;
  for (const HostPort& member : members) {
    Result<JoinAnswer> answer = Question(member, tls->get()).Ask(request);
    if (answer.ok()) answers.push_back(*std::move(answer));
  }
  return answers;
}

}  // namespace quorate::server
