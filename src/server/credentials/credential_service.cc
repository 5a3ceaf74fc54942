#include "server/credentials/credential_service.h"

#include <openssl/rand.h>

#include <algorithm>
#include <array>
#include <map>
#include <memory>
#include <utility>

#include "base/hex.h"
#include "base/log.h"
#include "base/sha256.h"
#include "coord/auth/certificate_scope.h"
#include "env/posix/certificate_names.h"
#include "env/posix/listed_keys.h"
#include "frontend/etcd/common/node_method.h"
#include "node/config/consul_settings.h"
#include "node/config/zookeeper/settings.h"
#include "quorate/credentials.pb.h"

namespace quorate::server {
namespace {

using KeyKind = coord::ListedKey::Kind;

constexpr std::size_t kListedKeysMax = 5'000;  // Each change rewrites the whole list.
constexpr std::size_t kCredentialIdBytes = 8;
constexpr std::size_t kJoinSecretBytes = 16;
constexpr std::int64_t kJoinTokenSecondsMax = std::int64_t{30} * 86'400;
constexpr std::uint64_t kKeyCheckIntervalNs = 500 * kMillisecond;

std::string CredentialIdOf(const coord::ListedKey& key) {
  return HexBytes(key.fingerprint.substr(0, kCredentialIdBytes));
}

// `name` is USER or USER@SPACE.
std::string SpaceOfCredential(const std::string& name) {
  const bool is_for_default = name.empty() || coord::CertificateBelongsTo(name, coord::kDefaultSpace);
  return is_for_default ? std::string(coord::kDefaultSpace) : name.substr(name.rfind('@') + 1);
}

v1::Credential DescribeCredential(const coord::ListedKey& key) {
  v1::Credential credential;
  credential.set_id(CredentialIdOf(key));
  credential.set_kind(static_cast<v1::Credential::Kind>(key.kind));
  credential.set_name(key.name);
  credential.set_created_unix_ms(key.created_ms);
  credential.set_expires_unix_ms(key.expires_ms);
  return credential;
}

// A member's URL may be spelled differently, for instance with a final slash.
bool HasPeerUrl(const coord::MemberInfo& member, const std::string& url) {
  const auto address_of = [](const std::string& text) {
    const Result<HostPort> address = ParseAddress(text);
    return address.ok() ? address->ToString() : text;
  };
  return std::ranges::count(member.peer_urls, address_of(url), address_of) != 0;
}

// A member has no name until it has started, and its address may change later.
bool IsKeyOf(const coord::ListedKey& key, const coord::MemberInfo& member) {
  return key.kind == KeyKind::kNode && (key.name == member.name || HasPeerUrl(member, key.peer_url));
}

Status AddListedKey(const coord::ListedKey& key, std::vector<coord::ListedKey>* keys) {
  const auto is_replaced = [&key](const coord::ListedKey& other) {
    const bool are_nodes = key.kind == KeyKind::kNode && other.kind == KeyKind::kNode;
    return are_nodes && (other.name == key.name || other.peer_url == key.peer_url);
  };
  std::erase_if(*keys, is_replaced);
  if (keys->size() >= kListedKeysMax && key.kind != KeyKind::kNode)
    return Status::FailedPrecondition("quorate: a cluster has at most 5,000 credentials: revoke those that are unused");
  keys->push_back(key);
  return Status::Ok();
}

Result<std::string> NewJoinSecret() {
  std::array<unsigned char, kJoinSecretBytes> random{};
  if (RAND_bytes(random.data(), random.size()) != 1) return Status::Internal("quorate: cannot generate a secret");
  return std::string(random.begin(), random.end());
}

void AddSharedSettings(const ServeConfig& config, v1::JoinClusterResponse* response) {
  response->set_cluster_token(config.flag_token);
  response->set_serves_zookeeper(config.zookeeper != nullptr && config.zookeeper->auth.listen_secure);
  response->set_serves_consul(!config.consul->listen.empty());
  const bool has_public_dns = config.consul->api.acl.public_dns && config.consul->dns.token.empty();
  response->set_serves_dns(has_public_dns && !config.consul->listen_dns.empty());
}

}  // namespace

CredentialService::CredentialService(NodeCallDispatcher& calls, const ServeConfig& config,
                                     spaces::SpaceManager& manager, KeyListKeeper* keeper,
                                     CredentialTokens::Hooks hooks)
    : config_(config), manager_(manager), keeper_(keeper), tokens_(config, context_, std::move(hooks)) {
  Register<v1::CreateCredentialRequest>(calls, NodeMethod::kCreateCredential,
                                        std::bind_front(&CredentialService::Create, this));
  Register<v1::ListCredentialsRequest>(
      calls, NodeMethod::kListCredentials,
      [this](const auto&, const CallReply& reply, const auto&) { return List(reply); });
  Register<v1::RevokeCredentialsRequest>(calls, NodeMethod::kRevokeCredentials,
                                         std::bind_front(&CredentialService::Revoke, this));
  Register<v1::JoinClusterRequest>(calls, NodeMethod::kJoinCluster, std::bind_front(&CredentialService::Join, this));
  if (keeper_ == nullptr) return;

  // The peer port has already opened this file.
  const auto own = env::ReadCertificates("certificate", config_.peer_tls.certificate_file);
  if (!own.ok()) return;
  own_key_ = {.kind = KeyKind::kNode,
              .name = env::CommonName(own->front().get()),
              .fingerprint = env::KeyFingerprint(own->front().get()),
              .peer_url = PeerUrl(config_, config_.advertise_peer),
              .created_ms = NowMs()};
  if (const auto ca = env::ReadCertificates("CA", config_.tls_dir + "/ca.crt"); ca.ok())
    own_ca_ = {.kind = KeyKind::kCa, .fingerprint = env::KeyFingerprint(ca->front().get())};
}

// A handler that returns an error has not replied.
template <class Request, class Handler>
void CredentialService::Register(NodeCallDispatcher& calls, NodeMethod method, Handler handler) {
  calls.Register<Request>(method, [this, handler](const Request& request, const CallReply& reply,
                                                  const coord::Origin& origin) {
    const Status started =
        keeper_ != nullptr ? handler(request, reply, origin)
                           : Status::FailedPrecondition(
                                 "quorate: this cluster was not made by quorate init: use quorate tls, or its own CA");
    if (!started.ok()) reply(started);
  });
}

// ---- Calls

Status CredentialService::Create(const v1::CreateCredentialRequest& request, const CallReply& reply,
                                 const coord::Origin& origin) {
  ASSIGN_OR_RETURN(const CertificateAuthority ca, LoadClusterCa(config_.tls_dir));
  v1::CreateCredentialResponse response;
  response.set_ca_certificate(ca.pem().certificate);

  coord::ListedKey key{.kind = static_cast<KeyKind>(request.kind()), .created_ms = NowMs()};
  if (request.kind() == v1::Credential::JOIN_TOKEN) {
    if (request.ttl_seconds() <= 0 || request.ttl_seconds() > kJoinTokenSecondsMax)
      return Status::InvalidArgument("quorate: a join token is valid for 1 second to 30 days");
    ASSIGN_OR_RETURN(*response.mutable_secret(), NewJoinSecret());
    key.fingerprint = Sha256::Of(response.secret());
    key.expires_ms = key.created_ms + request.ttl_seconds() * 1'000;
  } else if (request.kind() == v1::Credential::CLIENT || request.kind() == v1::Credential::ZOOKEEPER_CLIENT) {
    RETURN_IF_ERROR(CheckCommonName(request.name()));
    const KeyPairPem pair = ca.Issue({.common_name = request.name(), .days = kNeverExpires});
    key.name = request.name();
    ASSIGN_OR_RETURN(key.fingerprint, FingerprintOfPem(pair.certificate));
    response.set_secret(pair.key);
    response.set_certificate(pair.certificate);
    for (const std::string& url : tokens_.ConsulUrlsOf(SpaceOfCredential(key.name))) response.add_consul_urls(url);
  } else {
    return Status::InvalidArgument("quorate: a node gets its key from quorate join");
  }

  *response.mutable_credential() = DescribeCredential(key);
  if (request.services().empty()) {
    ListKey(key, response.SerializeAsString(), reply, origin);
    return Status::Ok();
  }

  // The token comes first, because it has no effect until its key is listed.
  if (key.kind == KeyKind::kJoinToken) return Status::InvalidArgument("quorate: a join token has no services");
  const std::string space = SpaceOfCredential(key.name);
  ASSIGN_OR_RETURN(const coord::consul::Token token,
                   tokens_.Make(space, CredentialIdOf(key), {request.services().begin(), request.services().end()}));
  response.set_consul_token(token.secret);
  tokens_.Store(
      space, token, origin,
      lifetime_.Guard([this, key, message = response.SerializeAsString(), reply, origin](const Status& stored) {
        if (stored.ok()) {
          ListKey(key, message, reply, origin);
        } else {
          reply(stored);
        }
      }));
  return Status::Ok();
}

void CredentialService::ListKey(const coord::ListedKey& key, const std::string& response, const CallReply& reply,
                                const coord::Origin& origin) {
  // `quorate init` ends with this call. Its node must then be the only listed one, also after a restore.
  const auto add_key = [this, key](Keys* keys) {
    const std::string space = SpaceOfCredential(key.name);
    if (space != coord::kDefaultSpace && context_.table().FindByName(space) == nullptr)
      return Status::NotFound("quorate: there is no space " + space);

    UpdateKeys(keys);
    return AddListedKey(key, keys);
  };
  ChangeKeys(
      add_key, [reply, response](const Status& status) { reply(status.ok() ? Result<std::string>(response) : status); },
      origin);
}

Status CredentialService::List(const CallReply& reply) {
  context_.system_group.backend().ReadBarrier({}, lifetime_.Guard([this, reply](const Status& barrier) {
    v1::CredentialList list;
    for (const coord::ListedKey& key : policy().listed_keys) {
      if (key.kind != KeyKind::kCa) *list.add_credentials() = DescribeCredential(key);
    }
    reply(barrier.ok() ? Result<std::string>(list.SerializeAsString()) : barrier);
  }));
  return Status::Ok();
}

Status CredentialService::Revoke(const v1::RevokeCredentialsRequest& request, const CallReply& reply,
                                 const coord::Origin& origin) {
  const std::string& target = request.id_or_name();
  if (target.empty()) return Status::InvalidArgument("quorate: name the credential to revoke");

  const auto revoked = std::make_shared<v1::CredentialList>();
  const auto change = [this, target, revoked](Keys* keys) {
    const auto is_named = [&target](const coord::ListedKey& key) {
      const bool is_in_named_space = target.starts_with('@') && key.name.ends_with(target);
      return key.kind != KeyKind::kCa && (key.name == target || CredentialIdOf(key) == target || is_in_named_space);
    };
    // A member that has been removed or replaced no longer has the name.
    const auto is_revoked = [&, members = Members()](const coord::ListedKey& key) {
      const bool is_in_use =
          key.kind == KeyKind::kNode && std::ranges::count(members, key.name, &coord::MemberInfo::name);
      return is_named(key) && !is_in_use;
    };
    revoked->Clear();
    for (const coord::ListedKey& key : *keys) {
      if (is_revoked(key)) *revoked->add_credentials() = DescribeCredential(key);
    }
    if (std::erase_if(*keys, is_revoked) != 0) return Status::Ok();
    if (std::ranges::any_of(*keys, is_named))
      return Status::FailedPrecondition("quorate: that is the key of a node: quorate member remove revokes it");
    return Status::NotFound("quorate: there is no such credential: see quorate credentials list");
  };
  ChangeKeys(
      change,
      [this, reply, revoked, origin](const Status& status) {
        if (status.ok()) DeleteTokens(*revoked, origin);
        reply(status.ok() ? Result<std::string>(revoked->SerializeAsString()) : status);
      },
      origin);
  return Status::Ok();
}

// The tokens have already ended with their keys, so a revocation does not wait for a space that has no quorum.
void CredentialService::DeleteTokens(const v1::CredentialList& revoked, const coord::Origin& origin) const {
  std::map<std::string, std::vector<std::string>> ids_by_space;
  for (const v1::Credential& credential : revoked.credentials()) {
    const bool is_client = credential.kind() <= v1::Credential::ZOOKEEPER_CLIENT;
    if (is_client) ids_by_space[SpaceOfCredential(credential.name())].push_back(credential.id());
  }

  for (const auto& [space, ids] : ids_by_space) {
    if (tokens_.ConsulUrlsOf(space).empty()) continue;
    tokens_.Delete(space, ids, origin, [space](const Status& status) {
      if (status.ok()) return;
      LogInfo("the space " + space +
              " may keep the records of revoked Consul tokens, which no longer work: " + status.message());
    });
  }
}

// The member is added before its key, so the leader never takes the key for that of a removed node.
Status CredentialService::Join(const v1::JoinClusterRequest& request, const CallReply& reply,
                               const coord::Origin& origin) {
  v1::JoinClusterResponse response;
  if (request.secret().empty()) {
    ASSIGN_OR_RETURN(*response.mutable_ca_certificate(), env::ReadWholeFile(config_.tls_dir + "/ca.crt"));
    reply(response.SerializeAsString());
    return Status::Ok();
  }

  RETURN_IF_ERROR(CheckJoinToken(request.secret(), policy().listed_keys));
  RETURN_IF_ERROR(CheckCommonName(request.name()));
  ASSIGN_OR_RETURN(const HostPort peer, env::ParseHostPort(request.peer()));
  if (!IsValidHost(peer.host) || IsWildcard(peer.host) || peer.port == 0)
    return Status::InvalidArgument("quorate: the other nodes could not reach that address");

  ASSIGN_OR_RETURN(const CertificateAuthority ca, LoadClusterCa(config_.tls_dir));
  const KeyPairPem pair = IssueNodeCertificate(ca, request.name(), peer.host);
  coord::ListedKey node{
      .kind = KeyKind::kNode, .name = request.name(), .peer_url = PeerUrl(config_, peer), .created_ms = NowMs()};
  ASSIGN_OR_RETURN(node.fingerprint, FingerprintOfPem(pair.certificate));
  response.set_ca_certificate(ca.pem().certificate);
  response.set_ca_key(ca.pem().key);
  response.set_certificate(pair.certificate);
  response.set_key(pair.key);
  AddSharedSettings(config_, &response);

  const auto respond = [this, node, response, reply](const Status& status) mutable {
    for (const coord::MemberInfo& member : Members()) {
      if (!IsKeyOf(node, member) && !member.peer_urls.empty()) response.add_peer_urls(member.peer_urls.front());
    }
    response.set_listed_keys(EncodeKeyList({policy().version, policy().listed_keys}));
    reply(status.ok() ? Result<std::string>(response.SerializeAsString()) : status);
  };
  const auto list_key = [this, node, secret = request.secret()](Keys* keys) {
    RETURN_IF_ERROR(CheckJoinToken(secret, *keys));
    return AddListedKey(node, keys);
  };
  const auto add_member = [this, node, secret = request.secret()](const spaces::Done& done) {
    // The token may have been revoked through another node.
    const Status valid = CheckJoinToken(secret, policy().listed_keys);
    if (valid.ok()) {
      AddLearner(node, done);
    } else {
      done(valid);
    }
  };
  manager_.admin().RunWithLatestTable(add_member,
                                      lifetime_.Guard([this, list_key, respond, reply, origin](const Status& added) {
                                        if (added.ok()) {
                                          ChangeKeys(list_key, respond, origin);
                                        } else {
                                          reply(added);
                                        }
                                      }));
  return Status::Ok();
}

Status CredentialService::CheckJoinToken(const std::string& secret, const Keys& keys) const {
  const auto token = std::ranges::find(keys, Sha256::Of(secret), &coord::ListedKey::fingerprint);
  if (token != keys.end() && token->kind == KeyKind::kJoinToken && NowMs() < token->expires_ms) return Status::Ok();
  return {StatusCode::kPermissionDenied,
          "quorate: the join token has expired or was revoked: run quorate credentials token on a node"};
}

// An interrupted `quorate join`, or a node that has lost its disk, finds its own entry among the members.
void CredentialService::AddLearner(const coord::ListedKey& node, const spaces::Done& done) {
  const std::vector<coord::MemberInfo> members = Members();
  const auto is_namesake = [&](const coord::MemberInfo& member) {
    const auto has_name = [&](const coord::ListedKey& key) { return key.name == node.name && IsKeyOf(key, member); };
    const bool has_address = HasPeerUrl(member, node.peer_url);
    return !has_address && (member.name == node.name || std::ranges::any_of(policy().listed_keys, has_name));
  };
  const auto own = std::ranges::find_if(members, [&node](const auto& member) { return IsKeyOf(node, member); });

  if (std::ranges::any_of(members, is_namesake)) {
    done(Status(StatusCode::kAlreadyExists, "quorate: a member at another address is called " + node.name +
                                                ": pass another --name, or remove that member first"));
  } else if (own == members.end()) {
    const ReplicaId id((context_.random.Next() >> 1) | 1);
    context_.system_group.backend().ChangeMembers(coord::AddMember{id, {node.peer_url}, /*learner=*/true}, done);
  } else if (own->id == config_.self || context_.IsReachable(own->id)) {
    done(Status(StatusCode::kAlreadyExists, "quorate: a member is running at " + node.peer_url));
  } else if (!own->name.empty() && own->name != node.name) {
    done(Status(StatusCode::kAlreadyExists, "quorate: the member " + own->name + " has the address " + node.peer_url +
                                                ": pass that --name, or remove that member first"));
  } else {
    done(Status::Ok());
  }
}

void CredentialService::ChangeKeys(std::function<Status(Keys*)> change, spaces::Done done,
                                   const spaces::OptionalOrigin& origin) {
  const auto change_policy = [this, change = std::move(change)](coord::PlacementPolicy& row, const spaces::Nodes&) {
    if (context_.system_group.machine().feature_level() < coord::kAccessLevel)
      return Status::Unavailable("quorate: listed keys need feature level 13: run quorate upgrade finish");
    return change(&row.listed_keys);
  };
  manager_.admin().SetPolicy(change_policy, lifetime_.Guard([this, done = std::move(done)](const Status& status) {
    keeper_->Tick();
    done(status);
  }),
                             origin);
}

// ---- On the leader

void CredentialService::Tick() {
  if (keeper_ == nullptr) return;
  keeper_->Tick();
  const bool leads = NodeIdOf(context_.system_group.backend().cluster().leader) == context_.self;
  if (!leads || !context_.system_group.catch_up_state().caught_up() || context_.now_ns() < next_check_ns_) return;
  next_check_ns_ = context_.now_ns() + kKeyCheckIntervalNs;

  const auto update = [this](Keys* keys) {
    UpdateKeys(keys);
    return Status::Ok();
  };
  Keys wanted = policy().listed_keys;
  // The change waits for the next check, so that a removed node can still learn of its removal.
  const bool was_outdated = std::exchange(is_outdated_, update(&wanted).ok() && wanted != policy().listed_keys);
  if (was_outdated && is_outdated_) ChangeKeys(update, [](const Status&) {}, {});
  PromoteJoinedNodes();
}

void CredentialService::UpdateKeys(Keys* keys) const {
  const std::vector<coord::MemberInfo> members = Members();
  std::erase_if(*keys, [&, now_ms = NowMs()](const coord::ListedKey& key) {
    if (key.kind == KeyKind::kJoinToken) return key.expires_ms <= now_ms;
    const auto has_key = [&key](const coord::MemberInfo& member) { return IsKeyOf(key, member); };
    return key.kind == KeyKind::kNode && std::ranges::none_of(members, has_key);
  });

  if (own_key_ && std::ranges::count(*keys, own_key_->fingerprint, &coord::ListedKey::fingerprint) == 0)
    CHECK(AddListedKey(*own_key_, keys).ok());
  if (own_ca_ && std::ranges::count(*keys, *own_ca_) == 0) {
    std::erase_if(*keys, [](const coord::ListedKey& key) { return key.kind == KeyKind::kCa; });
    keys->push_back(*own_ca_);
  }
}

// The guard on member changes refuses a learner that has not caught up.
void CredentialService::PromoteJoinedNodes() {
  for (const coord::MemberInfo& member : Members()) {
    const bool has_started = !member.name.empty() && context_.IsReachable(member.id);
    if (!member.learner || !has_started || coord::NeverVotes(policy().RoleOf(member.name, true))) continue;
    spaces::ProposeAsServer(context_.system_group.backend(), coord::PromoteMember{member.id},
                            [name = member.name](const Status& status) {
                              if (status.ok()) LogInfo("member " + name + " has caught up, and becomes a voter");
                            });
  }
}

std::int64_t CredentialService::NowMs() const {
  return NsToMs(context_.node.clock.WallNs());
}

}  // namespace quorate::server
