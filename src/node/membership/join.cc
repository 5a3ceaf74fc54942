#include "node/membership/join.h"

#include <poll.h>

#include <algorithm>
#include <array>
#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <chrono>
#include <memory>
#include <span>
#include <thread>
#include <utility>

#include "env/peer_handshake.h"
#include "env/posix/listen_sockets.h"
#include "env/posix/peer_frame.h"
#include "env/posix/socket_wire.h"
#include "env/posix/tls_context.h"
#include "node/config/secrets.h"

namespace quorate::server {
namespace {

constexpr std::size_t kAnswerBytesMax = 1 << 20;
constexpr auto kPatience = std::chrono::seconds(3);  // with one member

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

  bool heard() const { return heard_; }  // a frame came, whatever it said
  bool got_empty_answer() const { return got_empty_answer_; }

  template <class Answer>
  Result<Answer> Ask(const std::string& request, std::optional<Answer> (*decode)(std::string_view)) {
    stream_.expires_after(kPatience);
    stream_.connect(member_.host, std::to_string(member_.port));
    if (!stream_) return Failed("cannot connect");
    if (tls_context_ != nullptr && !tls_context_->options().dials_plaintext) {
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
      heard_ = frame.has_value();
      if (frame && frame->kind == env::PeerFrameKind::kReject) return Failed(Rejected(frame->payload.view()));
      got_empty_answer_ = frame && frame->payload.empty();
      if (got_empty_answer_)
        return Failed("it has yet to learn itself who the members are now, which takes a majority of them");
      std::optional<Answer> answer;
      if (frame && frame->kind == env::PeerFrameKind::kJoinAnswer) answer = decode(frame->payload.view());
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
  bool heard_ = false;
  bool got_empty_answer_ = false;
};

JoinRequest JoinRequestOf(const ServeConfig& config) {
  return {config.name, config.advertise_peer, std::string(consensus::ProtocolName(config.protocol)),
          config.feature_level_max};
}

std::vector<HostPort> OtherFounders(const ServeConfig& config) {
  std::vector<HostPort> others;
  for (const Member& member : config.members) {
    if (member.id != config.self) others.push_back(member.peer);
  }
  return others;
}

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

bool CanListen(const HostPort& address) {
  boost::asio::io_context context;
  return env::ListenOnTcp(context, address.host, address.port).ok();
}

Inquiry::Options InquiryOptionsOf(const ServeConfig& config, Inquiry::Goal goal) {
  return {.goal = goal,
          .who = JoinRequestOf(config),
          .token = config.token,
          .cluster = config.cluster,
          .self = config.self,
          .data_dir = config.data_dir,
          .never_gives_up = config.rejoining,
          .can_listen = [&config] { return CanListen(config.listen_peer); }};
}

Inquiry::Step RunRound(Inquiry& inquiry, std::vector<HostPort> peers, env::TlsContext* tls) {
  Inquiry::Step step = inquiry.BeginRound(std::move(peers));
  while (step.kind == Inquiry::Step::Kind::kAsk) step = inquiry.OnAnswer(AskPeer(step.peer, tls, step.request));
  return step;
}

std::vector<coord::MemberInfo> InfosOf(const ServeConfig& config) {
  std::vector<coord::MemberInfo> out;
  out.reserve(config.members.size());
  for (const Member& member : config.members) {
    out.push_back({member.id, member.name, {PeerUrl(config, member.peer)}, {}, false});
  }
  return out;
}

Status AskToJoin(ServeConfig* config, const std::function<Status()>& wait_until_added) {
  if (config->rejoining && config->join && config->join->empty()) {
    return Status::FailedPrecondition(
        "this node has set its data aside, and knows no other member. Add it to the running cluster with "
        "quorate member add, and start it as that command says");
  }
  if (config->join && config->join->empty()) {
    return Status::InvalidArgument("--join: --initial-cluster must name peer addresses of the running cluster");
  }
  if (config->join && config->advertise_peer.port == 0) {
    return Status::InvalidArgument(
        "--join: say with --listen-peer HOST:PORT (and --advertise-peer) where the others reach this member");
  }
  const Result<std::shared_ptr<env::TlsContext>> tls = OpenTls("peer-", config->peer_tls);
  if (!tls.ok()) return tls.status();

  Inquiry::Options options = InquiryOptionsOf(*config, config->join ? Inquiry::Goal::kJoin : Inquiry::Goal::kFound);
  options.reports_unknown = static_cast<bool>(wait_until_added);
  Inquiry inquiry(std::move(options));
  for (;;) {
    using Kind = Inquiry::Step::Kind;
    const std::vector<HostPort> peers = config->join.value_or(OtherFounders(*config));
    Inquiry::Step step = RunRound(inquiry, peers, tls->get());
    if (step.kind == Kind::kFound) return Status::Ok();
    if (step.kind == Kind::kGiveUp) return step.refusal;
    if (step.kind == Kind::kPause) {
      std::this_thread::sleep_for(std::chrono::nanoseconds(step.pause_ns));
      continue;
    }

    config->join = peers;  // A founder may have learned that its cluster has begun.
    if (step.kind == Kind::kJoin) {
      Accept(std::move(step.welcome), config);
      return Status::Ok();
    }
    RETURN_IF_ERROR(wait_until_added());
    inquiry.SetOwnAddress(config->advertise_peer);
  }
}

Result<std::string> AskPeer(const HostPort& peer, env::TlsContext* tls, const std::string& request) {
  Question question(peer, tls);
  Result<std::string> answer =
      question.Ask<std::string>(request, [](std::string_view bytes) { return std::optional<std::string>(bytes); });
  if (question.got_empty_answer()) return Status(StatusCode::kUnimplemented, answer.status().message());
  return answer;
}

bool AnswersAt(const HostPort& peer) {
  Question question(peer, nullptr);
  return question.Ask(EncodeClaim({}), DecodeStanding).ok() || (question.heard() && !question.got_empty_answer());
}

Result<std::vector<JoinAnswer>> AskEachOnce(const ServeConfig& config, const std::vector<HostPort>& members) {
  const Result<std::shared_ptr<env::TlsContext>> tls = OpenTls("peer-", config.peer_tls);
  if (!tls.ok()) return tls.status();
  const std::string request = EncodeJoinRequest(JoinRequestOf(config));
  std::vector<JoinAnswer> answers;
  for (const HostPort& member : members) {
    Result<JoinAnswer> answer = Question(member, tls->get()).Ask(request, DecodeJoinAnswer);
    if (answer.ok()) answers.push_back(*std::move(answer));
  }
  return answers;
}

}  // namespace quorate::server
