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

#include "base/log.h"
#include "env/posix/peer_frame.h"
#include "env/posix/peer_handshake.h"
#include "env/posix/socket_wire.h"
#include "env/posix/tls_context.h"
#include "node/config/secrets.h"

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

  bool heard() const { return heard_; }  // a frame came, whatever it said
  bool got_empty_answer() const { return got_empty_answer_; }

  template <class Answer>
  Result<Answer> Ask(const std::string& request, std::optional<Answer> (*decode)(std::string_view)) {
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
  using boost::asio::ip::tcp;
  boost::asio::io_context context;
  boost::system::error_code error;
  for (const auto& entry :
       tcp::resolver(context).resolve(address.host, std::to_string(address.port), tcp::resolver::passive, error)) {
    tcp::acceptor acceptor(context);
    acceptor.open(entry.endpoint().protocol(), error);
    if (!error) acceptor.set_option(tcp::acceptor::reuse_address(true), error);
    if (!error) acceptor.bind(entry.endpoint(), error);
    if (!error) return true;
  }
  return false;
}

namespace {

class Newcomer {
 public:
  Newcomer(ServeConfig* config, env::TlsContext* tls, std::function<Status()> wait_until_added)
      : config_(*config),
        tls_(tls),
        wait_until_added_(std::move(wait_until_added)),
        who_{config->name, config->advertise_peer, std::string(consensus::ProtocolName(config->protocol)),
             config->feature_level_max} {}

  Status FoundOrJoin() {
    std::vector<HostPort> others;
    for (const Member& member : config_.members) {
      if (member.id != config_.self) others.push_back(member.peer);
    }
    for (int round = 0;; ++round) {
      std::optional<HostPort> foreign;
      for (const HostPort& member : others) {
        const Standing standing = Ask(member, {who_, config_.token, config_.cluster, config_.self});
        if (standing == Standing::kOtherCluster) foreign = member;
        if (standing != Standing::kBegun) continue;
        LogWarn("the data directory " + config_.data_dir + " is empty, and the cluster has begun already: member " +
                config_.name + " asks to join it under a new id");
        config_.join = others;
        return Join(/*waits_to_be_added=*/true);
      }
      if (!foreign) return Status::Ok();

      if (round % kRoundsBetweenWords == 0) {
        LogWarn("member " + config_.name + " has no data, and founds no cluster while " + foreign->ToString() +
                " has the data of another one. To join that cluster, use its --cluster-token, and add this node with "
                "quorate member add if it is no member. To found a new cluster, stop that node or correct "
                "--initial-cluster");
      }
      std::this_thread::sleep_for(kPause);
    }
  }

  Status Join(bool waits_to_be_added) {
    std::string said;
    for (int round = 0, refusals = 0;; ++round) {
      Round heard = AskAll();
      if (heard.welcome) {
        Accept(*std::move(heard.welcome), &config_);
        return Status::Ok();
      }
      if (heard.unknown && wait_until_added_) {
        RETURN_IF_ERROR(wait_until_added_());
        who_.peer = config_.advertise_peer;
        continue;
      }
      const bool waits = config_.rejoining || heard.replacing || (heard.unknown && waits_to_be_added);
      if (!heard.refusal.empty() && !waits && ++refusals >= kRefusalRounds) {
        return Status::FailedPrecondition("--join: " + heard.refusal);
      }
      const std::string words = Describe(heard);
      if ((waits || heard.refusal.empty()) && (std::exchange(said, words) != words || round % kRoundsBetweenWords == 0))
        LogWarn(words);
      std::this_thread::sleep_for(kPause);
    }
  }

 private:
  struct Round {
    std::optional<JoinAnswer> welcome;
    std::string refusal;
    std::string silence;
    bool unknown = false;
    bool replacing = false;
  };

  Standing Ask(const HostPort& member, const Claim& claim) const {
    const Result<Standing> standing = Question(member, tls_).Ask(EncodeClaim(claim), DecodeStanding);
    return standing.ok() ? *standing : Standing::kNone;
  }

  Round AskAll() const {
    Round heard;
    for (const HostPort& member : *config_.join) {
      Result<JoinAnswer> answer = Question(member, tls_).Ask(EncodeJoinRequest(who_), DecodeJoinAnswer);
      if (!answer.ok()) {
        heard.silence.append(heard.silence.empty() ? "" : "; ").append(answer.status().message());
        continue;
      }
      if (answer->refusal.empty()) {
        LogInfo("member " + config_.name + " joins, as " + member.ToString() + " says");
        heard.welcome = *std::move(answer);
        break;
      }
      heard.refusal = answer->refusal;
      heard.unknown = answer->unknown;
      // A node that cannot listen at the member's address must not replace that member.
      if (heard.unknown || heard.replacing || !CanListen(config_.listen_peer)) continue;
      heard.replacing = Ask(member, {who_, config_.token, {}, {}}) == Standing::kReplacing;
    }
    return heard;
  }

  std::string Describe(const Round& heard) const {
    if (heard.refusal.empty()) return "joining: nobody answers yet (" + heard.silence + "); trying again";
    return "member " + config_.name + " waits until the others have let it in under a new id" +
           (heard.replacing ? "" : ": " + heard.refusal);
  }

  ServeConfig& config_;
  env::TlsContext* const tls_;  // may be null
  const std::function<Status()> wait_until_added_;
  JoinRequest who_;
};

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
                     std::to_string(request.feature_level) +
                     ": use the build that the others run, or a newer one, and no lower --feature-level-max";
    return answer;
  }
  for (const coord::MemberInfo& member : host.members) {
    const std::vector<Member> addresses = AddressesOf({member});
    if (addresses.empty() || addresses.front().peer != request.peer) continue;
    if (!member.name.empty()) {
      answer.refusal = "member " + member.name + " at " + request.peer.ToString() +
                       " has started before, with another data directory. Bring that directory back; or, if it is "
                       "lost, replace the member: quorate member replace " +
                       member.name;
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
  Newcomer newcomer(config, tls->get(), wait_until_added);
  return config->join ? newcomer.Join(/*waits_to_be_added=*/false) : newcomer.FoundOrJoin();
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
  const std::string request =
      EncodeJoinRequest({config.name, config.advertise_peer, std::string(consensus::ProtocolName(config.protocol)),
                         config.feature_level_max});
  std::vector<JoinAnswer> answers;
  for (const HostPort& member : members) {
    Result<JoinAnswer> answer = Question(member, tls->get()).Ask(request, DecodeJoinAnswer);
    if (answer.ok()) answers.push_back(*std::move(answer));
  }
  return answers;
}

}  // namespace quorate::server
