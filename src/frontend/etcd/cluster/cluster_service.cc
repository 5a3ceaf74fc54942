#include "frontend/etcd/cluster/cluster_service.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "coord/errors.h"
#include "frontend/etcd/common/errors.h"
#include "frontend/etcd/kv/convert.h"
#include "quorate/cluster.pb.h"

namespace quorate::frontend::etcd {
namespace {

void Fill(const coord::MemberInfo& member, etcdserverpb::Member* listed) {
  listed->set_id(member.id.value);
  listed->set_name(member.name);
  for (const std::string& url : member.peer_urls) listed->add_peerurls(url);
  for (const std::string& url : member.client_urls) listed->add_clienturls(url);
  listed->set_islearner(member.learner);
}

template <class Answer>
void FillMembers(const std::vector<coord::MemberInfo>& members, Answer* answer) {
  for (const coord::MemberInfo& member : members) Fill(member, answer->add_members());
}

const coord::MemberInfo* Find(const std::vector<coord::MemberInfo>& members, ReplicaId id) {
  const auto found = std::find_if(members.begin(), members.end(), [id](const auto& member) { return member.id == id; });
  return found == members.end() ? nullptr : &*found;
}

// SCHEME://HOST:PORT and nothing else, as etcd takes them. Whether members speak TLS is for each of them to know.
bool IsPeerUrl(std::string_view url) {
  const std::size_t scheme = url.starts_with("http://") ? 7 : url.starts_with("https://") ? 8 : 0;
  if (scheme == 0) return false;
  url.remove_prefix(scheme);
  const std::size_t colon = url.rfind(':');
  if (colon == std::string_view::npos || colon == 0) return false;
  std::string_view host = url.substr(0, colon);
  const bool brackets = host.front() == '[' && host.back() == ']' && host.size() > 2;
  if (brackets) host = host.substr(1, host.size() - 2);
  if (host.find_first_of(brackets ? "[]" : "[]:") != std::string_view::npos) return false;
  const std::string_view port = url.substr(colon + 1);
  const auto is_digit = [](char c) { return c >= '0' && c <= '9'; };
  return !port.empty() && port.size() <= 5 && std::all_of(port.begin(), port.end(), is_digit) &&
         url.find('/') == std::string_view::npos;
}

// Sorted, as etcd keeps them; nothing if any of them is wrong.
template <class Urls>
std::optional<std::vector<std::string>> PeerUrls(const Urls& wire) {
  std::vector<std::string> urls(wire.begin(), wire.end());
  if (urls.empty() || !std::all_of(urls.begin(), urls.end(), IsPeerUrl)) return std::nullopt;
  std::sort(urls.begin(), urls.end());
  return urls;
}

const std::vector<coord::MemberInfo>& MembersOf(const coord::CommandOutcome& outcome) {
  return std::get<coord::MembersResponse>(outcome.body).members;
}

// The answer of etcd's calls that say nothing but who the members are now.
template <class Answer>
void ProposeAndList(const Wiring& wiring, coord::CommandBody body, const Reply& reply) {
  ProposeThen(wiring.backend, std::move(body), reply, [&wiring, reply](const coord::CommandOutcome& outcome) {
    Answer answer;
    FillHeader(wiring.backend, 0, answer.mutable_header());
    FillMembers(MembersOf(outcome), &answer);
    reply.Send(answer);
  });
}

template <class Answer>
void SendNew(const Wiring& wiring, const coord::CommandOutcome& outcome, ReplicaId id, const Reply& reply) {
  Answer answer;
  FillHeader(wiring.backend, 0, answer.mutable_header());
  if (const coord::MemberInfo* added = Find(MembersOf(outcome), id)) Fill(*added, answer.mutable_member());
  FillMembers(MembersOf(outcome), &answer);
  reply.Send(answer);
}

template <class Answer>
void ProposeNew(const Wiring& wiring, coord::CommandBody body, ReplicaId id, const Reply& reply) {
  ProposeThen(wiring.backend, std::move(body), reply, [&wiring, reply, id](const coord::CommandOutcome& outcome) {
    SendNew<Answer>(wiring, outcome, id, reply);
  });
}

// Apply admits only one learner from a client, because --max-learners may differ between members. If that limit is
// apply's only objection, the caller is authorized. This member then checks its own limit, and repeats the command in
// the server's name, for which apply has no limit. Read replicas raise both limits.
void ProposeLearner(const Wiring& wiring, const coord::AddMember& add, const Reply& reply) {
  const std::size_t limit = wiring.options.max_learners + wiring.backend.cluster().read_replicas;
  if (limit == 0) return reply.Fail(coord::errors::TooManyLearners());
  coord::Command command{.envelope = {}, .body = add};
  if (!reply.FillEnvelope(&command)) return;
  const auto finish = [&wiring, reply, id = add.id](const Result<coord::CommandOutcome>& outcome) {
    if (!reply.live()) return;
    const Status status = outcome.ok() ? outcome->status : outcome.status();
    status.ok() ? SendNew<etcdserverpb::MemberAddResponse>(wiring, *outcome, id, reply) : reply.Fail(status);
  };
  const auto if_below_limit = [&wiring, reply, limit](const std::function<void()>& then) {
    ReadThen<std::vector<coord::MemberInfo>>(
        wiring.backend, coord::MembersQuery(), reply, [=](const auto& members, Revision) {
          const auto learners =
              static_cast<std::size_t>(std::ranges::count(members, true, &coord::MemberInfo::learner));
          learners < limit ? then() : reply.Fail(coord::errors::TooManyLearners());
        });
  };
  const auto on_outcome = [&wiring, command, reply, finish,
                           if_below_limit](const Result<coord::CommandOutcome>& outcome) {
    if (!reply.live() || !outcome.ok() || outcome->status.reason() != Reason::kTooManyLearners) return finish(outcome);
    if_below_limit([&wiring, command, finish] {
      wiring.backend.Propose({.who = coord::ServerIdentity()}, coord::Command(command), finish);
    });
  };
  const auto propose = [&wiring, command, reply, on_outcome] {
    wiring.backend.Propose(reply.context(), coord::Command(command), on_outcome);
  };
  wiring.options.max_learners == 0 ? if_below_limit(propose) : propose();
}

}  // namespace

// Random, of 63 bits: none was ever given before, and apply checks it.
ReplicaId ClusterService::NewId() const {
  const std::uint64_t id = wiring_.random.Next() & ~(std::uint64_t{1} << 63);
  return ReplicaId(id == 0 ? 1 : id);
}

void ClusterService::MemberList(std::string_view message, const Reply& reply) {
  etcdserverpb::MemberListRequest wire;
  if (!ParseRequest(message, &wire, reply)) return;
  WhenReadable(wiring_.backend, !wire.linearizable(), net::AnswerSize::kSmall, reply, [this, reply] {
    ReadThen<std::vector<coord::MemberInfo>>(wiring_.backend, coord::MembersQuery(), reply,
                                             [this, reply](const std::vector<coord::MemberInfo>& members, Revision) {
                                               etcdserverpb::MemberListResponse answer;
                                               FillHeader(wiring_.backend, 0, answer.mutable_header());
                                               FillMembers(members, &answer);
                                               reply.Send(answer);
                                             });
  });
}

void ClusterService::MemberAdd(std::string_view message, const Reply& reply) {
  etcdserverpb::MemberAddRequest wire;
  if (!ParseRequest(message, &wire, reply)) return;
  std::optional<std::vector<std::string>> urls = PeerUrls(wire.peerurls());
  if (!urls) return reply.Fail(BadMemberUrls());
  coord::AddMember add{NewId(), *std::move(urls), wire.islearner()};
  if (add.learner) return ProposeLearner(wiring_, add, reply);
  const ReplicaId id = add.id;
  ProposeNew<etcdserverpb::MemberAddResponse>(wiring_, std::move(add), id, reply);
}

void ClusterService::MemberRemove(std::string_view message, const Reply& reply) {
  etcdserverpb::MemberRemoveRequest wire;
  if (!ParseRequest(message, &wire, reply)) return;
  ProposeAndList<etcdserverpb::MemberRemoveResponse>(wiring_, coord::RemoveMember{ReplicaId(wire.id())}, reply);
}

void ClusterService::MemberUpdate(std::string_view message, const Reply& reply) {
  etcdserverpb::MemberUpdateRequest wire;
  if (!ParseRequest(message, &wire, reply)) return;
  std::optional<std::vector<std::string>> urls = PeerUrls(wire.peerurls());
  if (!urls) return reply.Fail(BadMemberUrls());
  coord::UpdateMember update{ReplicaId(wire.id()), *std::move(urls)};
  ProposeAndList<etcdserverpb::MemberUpdateResponse>(wiring_, std::move(update), reply);
}

void ClusterService::MemberPromote(std::string_view message, const Reply& reply) {
  etcdserverpb::MemberPromoteRequest wire;
  if (!ParseRequest(message, &wire, reply)) return;
  ProposeAndList<etcdserverpb::MemberPromoteResponse>(wiring_, coord::PromoteMember{ReplicaId(wire.id())}, reply);
}

void ClusterService::MemberReplace(std::string_view message, const Reply& reply) {
  quoratepb::MemberReplaceRequest wire;
  if (!ParseRequest(message, &wire, reply)) return;
  std::optional<std::vector<std::string>> urls = PeerUrls(wire.peer_urls());
  if (!urls) return reply.Fail(BadMemberUrls());
  coord::ReplaceMember replace{ReplicaId(wire.old_id()), NewId(), *std::move(urls)};
  const ReplicaId id = replace.id;
  ProposeNew<etcdserverpb::MemberAddResponse>(wiring_, std::move(replace), id, reply);
}

// Behind a barrier, for the backend judges it by who the members are now.
void ClusterService::FinishUpgrade(std::string_view message, const Reply& reply) {
  quoratepb::FinishUpgradeRequest wire;
  if (!ParseRequest(message, &wire, reply)) return;
  const auto answer = [this, reply](const coord::CommandOutcome& outcome) {
    quoratepb::FinishUpgradeResponse response;
    FillHeader(wiring_.backend, 0, response.mutable_header());
    response.set_feature_level(std::get<coord::RaiseFeatureLevelResponse>(outcome.body).level);
    reply.Send(response);
  };
  WhenReadable(wiring_.backend, false, net::AnswerSize::kSmall, reply,
               [this, level = wire.feature_level(), reply, answer] {
                 ProposeThen(wiring_.backend, coord::RaiseFeatureLevel{level, {}}, reply, answer);
               });
}

}  // namespace quorate::frontend::etcd
