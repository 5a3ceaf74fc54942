#include "server/credentials/key_list_keeper.h"

#include <set>
#include <utility>

#include "base/codec.h"
#include "base/log.h"
#include "coord/auth/types.h"
#include "env/posix/listed_keys.h"

namespace quorate::server {
namespace {

constexpr NodeRelay::MessageType kAskForNewerKeys = 2;
constexpr std::uint64_t kKeyQuestionIntervalNs = kSecond;

}  // namespace

KeyListKeeper::KeyListKeeper(const ServeConfig& config) : config_(config) {
  Result<KeyList> remembered = ReadKeyList(config_.tls_dir);
  if (remembered.ok()) {
    list_ = *std::move(remembered);
  } else {
    LogWarn("cannot read " + config_.tls_dir + "/" + kListedKeysFile +
            ", so this node trusts no key until it has opened its keyspace: " + remembered.status().message());
  }
  Enforce();
}

void KeyListKeeper::Start(spaces::SpaceContext& context) {
  context_ = &context;
  relay_.emplace(context, spaces::Channel::kListedKeys,
                 [this](NodeRelay::MessageType, const std::string& request, const NodeRelay::ReplyFn& reply) {
                   AnswerPeer(request, reply);
                 });
  Tick();
}

void KeyListKeeper::Tick() {
  relay_->Tick();
  const coord::PlacementPolicy& policy = context_->table().policy();
  const bool is_caught_up = context_->system_group.catch_up_state().caught_up();
  if (policy.version > list_.version || (is_caught_up && policy.version != list_.version))
    Adopt({policy.version, policy.listed_keys});

  if (!is_caught_up) AskPeers();
  if (!is_saved_) Save();
}

void KeyListKeeper::Enforce() const {
  using Kind = coord::ListedKey::Kind;
  std::set<env::ListedKeys::Key> nodes, clients, zookeeper_clients;
  for (const coord::ListedKey& key : list_.keys) {
    if (key.kind == Kind::kJoinToken || key.kind == Kind::kCa) continue;
    const bool is_node = key.kind == Kind::kNode;
    if (is_node) nodes.emplace(key.fingerprint, key.name);
    const env::ListedKeys::Key client(key.fingerprint, is_node ? coord::kRootName : key.name);
    clients.insert(client);
    if (key.kind != Kind::kClient) zookeeper_clients.insert(client);
  }

  config_.listed_keys->nodes->Replace(nodes);
  config_.listed_keys->clients->Replace(clients);
  config_.listed_keys->zookeeper_clients->Replace(zookeeper_clients);
}

void KeyListKeeper::Adopt(KeyList list) {
  const bool has_changed = list.keys != list_.keys;
  list_ = std::move(list);
  if (!has_changed) return;

  LogDebug("the cluster now lists " + std::to_string(list_.keys.size()) + " keys");
  Enforce();
  is_saved_ = false;
}

// The disk runs its work in order, so the newest list is written last.
void KeyListKeeper::Save() {
  if (context_->now_ns() < next_save_ns_) return;
  is_saved_ = true;
  const auto write = [directory = config_.tls_dir, content = EncodeKeyList(list_)] {
    return ReplaceFile(directory, kListedKeysFile, content);
  };
  context_->node.disk.InBackground(write, lifetime_.Guard([this](const Status& status) {
    if (status.ok()) return;
    LogWarn("cannot remember the listed keys in " + config_.tls_dir + ": " + status.message());
    is_saved_ = false;
    next_save_ns_ = context_->now_ns() + kMinute;
  }));
}

void KeyListKeeper::AskPeers() {
  if (context_->now_ns() < next_question_ns_) return;
  next_question_ns_ = context_->now_ns() + kKeyQuestionIntervalNs;

  Writer question;
  question.PutVarint(list_.version);
  relay_->AskAllNodes(kAskForNewerKeys, question.str(), kKeyQuestionIntervalNs,
                      [this](const NodeRelay::Replies& replies) {
                        for (const std::string& message : replies.messages) {
                          Result<KeyList> list = DecodeKeyList(message);
                          if (list.ok() && list->version > list_.version) Adopt(*std::move(list));
                        }
                      });
}

void KeyListKeeper::AnswerPeer(const std::string& request, const NodeRelay::ReplyFn& reply) const {
  const coord::PlacementPolicy& policy = context_->table().policy();
  const bool is_newer = policy.version > Reader(request).GetVarint();
  reply(is_newer ? EncodeKeyList({policy.version, policy.listed_keys}) : std::string());
}

}  // namespace quorate::server
