// BackupRelay: puts a question about backups to any node, this one too. So a client needs to reach only one.
//
// Owned by Backups. Thread rule: the home thread. Invariant: while this lives, each question is answered once.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>

#include "spaces/replicas/space_context.h"

namespace quorate::server {

class BackupRelay final : private spaces::ChannelListener {
 public:
  // On the wire, before a number (varint) and the message (byte string). An answer has a status code between them.
  enum class MessageType : std::uint8_t { kReply = 1, kPin = 2, kRenew = 3, kRead = 4, kListDeleted = 5, kUnpin = 6 };
  using ReplyFn = std::function<void(Result<std::string>)>;
  using Handler = std::function<void(MessageType, const std::string& request, const ReplyFn&)>;

  BackupRelay(spaces::SpaceContext& context, Handler handler);
  ~BackupRelay() override;
  BackupRelay(const BackupRelay&) = delete;
  BackupRelay& operator=(const BackupRelay&) = delete;

  void SendRequest(ReplicaId node, MessageType type, const std::string& request, ReplyFn reply);
  void Tick();

 private:
  struct PendingRequest {
    ReplicaId node;
    std::uint64_t deadline_ns = 0;
    ReplyFn reply;
  };
  void OnFrame(ReplicaId node, Bytes body) override;
  void OnLinkDown(ReplicaId node) override;
  ReplyFn MakeReplyFn(ReplicaId node, std::uint64_t request_id);
  void OnReply(ReplicaId node, std::uint64_t request_id, Result<std::string> reply);

  spaces::SpaceContext& context_;
  const Handler handler_;
  std::map<std::uint64_t, PendingRequest> pending_;  // by a number that is drawn: an answer may be for the life before
  std::shared_ptr<const bool> alive_ = std::make_shared<const bool>(true);
};

}  // namespace quorate::server
