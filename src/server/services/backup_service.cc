#include "server/services/backup_service.h"

#include <algorithm>
#include <set>
#include <string_view>
#include <utility>
#include <vector>

#include "base/time_units.h"
#include "frontend/etcd/common/node_method.h"
#include "server/services/backup_pins.h"
#include "server/services/deleted_spaces.h"
#include "server/services/node_relay.h"
#include "server/services/space_messages.h"
#include "spaces/manager/space_restorer.h"

namespace quorate::server {
namespace {

// Longer than the default limit of a transaction with databases, so a backup outlasts one whose program has died.
constexpr std::uint64_t kIntentLockWaitNs = 35 * kSecond;
// The first gate lapses soon, so that a failed pin or the death of this node stops transactions only briefly.
constexpr std::uint64_t kFirstGateMs = 2'200, kGateMsPerSpace = 2, kLongGateMs = 20'000;
// The lowest two bits of a pin id say whether reading the last part resets the age of the last backup.
constexpr std::uint64_t kUncountedPin = 1, kCountedPin = 2;
constexpr std::uint64_t kPinRenewIntervalNs = 5 * kSecond;

Status MalformedCall() {
  return Status::InvalidArgument("quorate: the request is malformed");
}

// Returns a callback that must be called `count` times. The last call runs `done` with the first failure, if any.
// Copies of the callback share `done`, which may hold a list of all spaces.
spaces::Done AfterAll(std::size_t count, spaces::Done done) {
  struct State {
    std::size_t remaining;
    spaces::Done done;
    Status first_failure;
  };
  return [state = std::make_shared<State>(State{count, std::move(done), {}})](const Status& status) {
    if (state->first_failure.ok()) state->first_failure = status;
    if (--state->remaining == 0) state->done(state->first_failure);
  };
}

spaces::Done ReplyWhenDone(NodeRelay::ReplyFn reply) {
  return [reply = std::move(reply)](const Status& status) { status.ok() ? reply(std::string()) : reply(status); };
}

// Chooses the replica to back up. In order of priority, it prefers a serving replica, one that is not being moved away,
// the local one, and the leader. A read replica may be distant, so it is preferred only on its own node.
ReplicaId BestSource(const coord::Space& space, NodeId self, const spaces::Reports& reports) {
  const auto found = reports.find(space.group);
  if (found == reports.end() || found->second.empty()) return {};
  return std::ranges::max(found->second, {},
                          [&](const spaces::ReplicaReport& report) {
                            const bool is_local = coord::IsSameNode(report.replica, self);
                            const bool is_preferred =
                                std::ranges::binary_search(space.desired, report.replica) ||
                                (is_local && std::ranges::binary_search(space.readers, report.replica));
                            return std::tuple(report.is_serving, is_preferred, is_local, report.is_leader);
                          })
      .replica;
}

class BackupServiceImpl final : public BackupService {
 public:
  BackupServiceImpl(NodeCallDispatcher& calls, spaces::SpaceManager& manager, const SpaceAdminService& space_service,
                    spaces::TransactionManager& transactions)
      : manager_(manager),
        space_context_(manager.context()),
        space_service_(space_service),
        transactions_(transactions) {
    calls.Register<v1::PinRequest>(NodeMethod::kPinBackup, std::bind_front(&BackupServiceImpl::Pin, this));
    calls.Register<v1::DeletedRequest>(NodeMethod::kListDeletedSpaces,
                                       std::bind_front(&BackupServiceImpl::ListDeleted, this));
    calls.Register<v1::ReadPartRequest>(NodeMethod::kReadBackup, std::bind_front(&BackupServiceImpl::Read, this));
    calls.Register<v1::PlantRequest>(NodeMethod::kRestoreSpace, std::bind_front(&BackupServiceImpl::Restore, this));
    calls.Register<v1::ConfirmRequest>(NodeMethod::kConfirmBackup, std::bind_front(&BackupServiceImpl::Confirm, this));
  }

  void SaveFinalSnapshot(spaces::Replica& replica, spaces::Done done) override {
    deleted_.Save(replica, std::move(done));
  }
  void SetFullBackupCallback(std::function<void()> callback) override { on_full_backup_ = std::move(callback); }
  void Tick() override {
    relay_.Tick();
    pins_.Tick();
    deleted_.Tick();
    restorer_.Tick();
    std::erase_if(pin_renewed_ns_,
                  [this](const auto& entry) { return entry.second + kPinRenewIntervalNs <= space_context_.now_ns(); });
  }

 private:
  using ReplyFn = NodeRelay::ReplyFn;
  enum MessageType : NodeRelay::MessageType { kPin = 2, kRenew = 3, kRead = 4, kListDeleted = 5, kUnpin = 6 };
  using Context = coord::RequestContext;

  // ---- On the node that the client called

  void Pin(const v1::PinRequest& request, const ReplyFn& reply, const Context& context) {
    // The wait ends before the call's deadline, so that the client learns which transaction blocks the backup.
    const std::uint64_t now_ns = space_context_.now_ns();
    const std::uint64_t left_ns =
        context.deadline_ns == 0 ? UINT64_MAX : std::max(context.deadline_ns, now_ns) - now_ns;
    const std::uint64_t wait_until_ns = now_ns + std::min(kIntentLockWaitNs, left_ns / 4 * 3);
    const auto pin_sources = [this, request, wait_until_ns, reply](const spaces::Reports& reports) {
      const Result<v1::BackupParts> parts = ChooseSources(request, reports);
      if (!parts.ok()) return reply(parts.status());
      const auto after_gate = [this, request, reply, chosen = *parts](const Status& status) {
        if (status.ok() || status.code() == StatusCode::kAborted) {  // The client retries an aborted call.
          ReplyWithParts(chosen, reply, status);
        } else if (request.allow_inconsistent()) {
          v1::BackupParts ungated = chosen;
          ungated.set_inconsistent(true);
          PinEach(ungated, std::bind_front(&BackupServiceImpl::ReplyWithParts, this, ungated, reply));
        } else {
          ReplyWithParts(chosen, reply,
                         {status.code(),
                          status.message() + ". With --allow-inconsistent, the backup does not pause transactions"});
        }
      };
      PinTogether(*parts, wait_until_ns, kFirstGateMs + kGateMsPerSpace * parts->parts_size(), after_gate);
    };
    space_context_.system_group.backend().ReadBarrier({}, [this, reply, pin_sources](const Status& barrier_status) {
      if (!barrier_status.ok()) return reply(barrier_status);
      space_context_.table().all().empty() ? pin_sources({}) : manager_.status_collector().Collect({}, pin_sources);
    });
  }

  void ReplyWithParts(const v1::BackupParts& parts, const ReplyFn& reply, const Status& pinned) {
    if (!pinned.ok()) Broadcast(MessageType::kUnpin, parts.parts(0));
    reply(pinned.ok() ? Result<std::string>(parts.SerializeAsString()) : pinned);
  }

  Result<v1::BackupParts> ChooseSources(const v1::PinRequest& request, const spaces::Reports& reports) const {
    const spaces::Nodes nodes = manager_.repairer().nodes();
    const bool counted = request.name().empty() && !request.needs_confirmation();
    const std::uint64_t pin = (space_context_.random.Next() << 2) | (counted ? kCountedPin : kUncountedPin);
    v1::BackupParts parts;
    const auto add = [&](std::string_view name, GroupId group, coord::NodeTag source) {
      v1::BackupPart& part = *parts.add_parts();
      part.set_name(std::string(name));
      part.set_space_id(group.value);
      part.set_node_id(space_context_.NodeOf(source).value);
      part.set_node(NameOfNode(nodes, source));
      part.set_pin(pin);
      part.set_with_log(!request.survivor().empty());
    };
    if (!request.survivor().empty()) {
      const Result<coord::Space> row = manager_.admin().GetRow(request.name());
      const Result<spaces::NodeInfo> node = spaces::FindNodeByName(nodes, request.survivor());
      if (!row.ok() || !node.ok()) return row.ok() ? node.status() : row.status();
      add(row->name, row->group, node->id);
      return parts;
    }
    const bool all_spaces = request.name().empty();
    if (all_spaces || request.name() == coord::kDefaultSpace)
      add(coord::kDefaultSpace, coord::kSystemGroup, space_context_.self);
    const std::set<std::string_view> ignored(request.ignore().begin(), request.ignore().end());
    for (const auto& [group, row] : space_context_.table().all()) {
      const bool wanted = all_spaces ? !ignored.contains(row.name) : row.name == request.name();
      if (!wanted || row.phase != coord::Space::Phase::kServing) continue;
      if (!spaces::IsMajorityReachable(row.voters, nodes)) {
        return Status::FailedPrecondition("quorate: most copies of space " + row.name + " cannot be reached" +
                                          (all_spaces ? ": --ignore saves the others" : ""));
      }
      const ReplicaId source = BestSource(row, space_context_.self, reports);
      if (!source) return Status(StatusCode::kAborted, "quorate: no copy of space " + row.name + " answers");
      add(row.name, group, source);
    }
    if (parts.parts().empty()) {
      RETURN_IF_ERROR(manager_.admin().GetRow(request.name()).status());
      return Status::FailedPrecondition("quorate: space " + request.name() + " is being restored or deleted");
    }
    std::uint64_t remaining = parts.parts_size();
    for (v1::BackupPart& part : *parts.mutable_parts()) part.set_parts_behind(--remaining);
    return parts;
  }

  // Closes the transaction gate, pins all parts, and opens the gate again. Even a single space needs the gate, because
  // a cross-space transaction that was already acknowledged may not have written to the space yet.
  void PinTogether(const v1::BackupParts& parts, std::uint64_t wait_until_ns, std::uint64_t closed_ms,
                   const spaces::Done& done) {
    if (parts.parts(0).with_log()) return PinEach(parts, done);
    std::vector<GroupId> groups;
    for (const v1::BackupPart& part : parts.parts()) groups.emplace_back(part.space_id());
    const auto after_pins = [=, this](const Status& opened) {
      const bool gate_expired = opened.code() == StatusCode::kAborted;
      if (!gate_expired || closed_ms >= kLongGateMs) return done(opened);
      // This cluster needs more time to pin its spaces.
      PinTogether(parts, std::max(wait_until_ns, space_context_.now_ns() + closed_ms * kMillisecond),
                  std::min(3 * closed_ms, kLongGateMs), done);
    };
    const std::uint64_t wait_ms =
        (std::max(wait_until_ns, space_context_.now_ns()) - space_context_.now_ns()) / kMillisecond;
    transactions_.CloseGate(std::move(groups), {wait_ms, closed_ms}, [=, this](const Result<spaces::BackupGate>& gate) {
      if (!gate.ok()) return done(gate.status());
      PinEach(parts, [=, this](const Status& pinned) {
        transactions_.OpenGate(*gate, [=](const Status& opened) { pinned.ok() ? after_pins(opened) : done(pinned); });
      });
    });
  }

  void PinEach(const v1::BackupParts& parts, spaces::Done done) {
    const spaces::Done part_done = AfterAll(parts.parts_size(), std::move(done));
    for (const v1::BackupPart& part : parts.parts()) {
      relay_.SendRequest(NodeId(part.node_id()), MessageType::kPin, EncodePartRequest(part),
                         [part_done](const Result<std::string>& pinned) { part_done(pinned.status()); });
    }
  }

  static std::string EncodePartRequest(const v1::BackupPart& part) {
    v1::ReadPartRequest request;
    *request.mutable_part() = part;
    return request.SerializeAsString();
  }

  spaces::Nodes ReachableNodes() const {
    spaces::Nodes nodes = manager_.repairer().nodes();
    std::erase_if(nodes, [](const spaces::NodeInfo& node) { return !node.reachable; });
    return nodes;
  }

  void Broadcast(MessageType type, const v1::BackupPart& part) {
    for (const spaces::NodeInfo& node : ReachableNodes())
      relay_.SendRequest(node.id, type, EncodePartRequest(part), [](const Result<std::string>&) {});
  }

  void Read(const v1::ReadPartRequest& request, const ReplyFn& reply) {
    const v1::BackupPart& part = request.part();
    if (part.pin() != 0 && pin_renewed_ns_.emplace(part.pin(), space_context_.now_ns()).second)
      Broadcast(MessageType::kRenew, part);
    const bool last_part_of_full_backup = (part.pin() & kCountedPin) != 0 && part.parts_behind() == 0;
    const auto forward = [this, last_part_of_full_backup, reply](Result<std::string> read) {
      v1::PartPiece chunk;
      if (last_part_of_full_backup && read.ok() && chunk.ParseFromString(*read) && chunk.last()) on_full_backup_();
      reply(std::move(read));
    };
    relay_.SendRequest(NodeId(part.node_id()), MessageType::kRead, request.SerializeAsString(), forward);
  }

  void Confirm(const v1::ConfirmRequest&, const ReplyFn& reply) {
    on_full_backup_();
    reply(std::string());
  }

  void ListDeleted(const v1::DeletedRequest&, const ReplyFn& reply) {
    const spaces::Nodes nodes = ReachableNodes();
    const auto merged = std::make_shared<v1::BackupParts>();
    const spaces::Done node_done =
        AfterAll(nodes.size() + 1, [merged, reply](const Status&) { reply(merged->SerializeAsString()); });
    for (const spaces::NodeInfo& node : nodes) {
      relay_.SendRequest(node.id, MessageType::kListDeleted, {},
                         [merged, node_done, node](const Result<std::string>& response) {
                           v1::BackupParts node_parts;
                           if (!response.ok() || !node_parts.ParseFromString(*response)) return node_done({});
                           for (v1::BackupPart& part : *node_parts.mutable_parts()) {
                             part.set_node_id(node.id.value);
                             part.set_node(node.name);
                           }
                           merged->MergeFrom(node_parts);
                           node_done({});
                         });
    }
    node_done({});
  }

  void Restore(const v1::PlantRequest& request, const ReplyFn& reply, const coord::Origin& origin) {
    if (request.space_id() != 0)
      return restorer_.AddChunk(GroupId(request.space_id()), request.data(), ReplyWhenDone(reply));
    Result<coord::Space> space = space_service_.NewSpace(request.settings());
    if (!space.ok()) return reply(space.status());
    // A replacement takes over the ports of the existing space, so it adds none.
    if (!request.replace() || space_context_.table().FindByName(space->name) == nullptr) {
      if (const Status ports_free = space_service_.CheckPorts(*space); !ports_free.ok()) return reply(ports_free);
    }
    restorer_.Begin(
        *std::move(space), request.replace(),
        [reply](const Result<GroupId>& group) {
          if (!group.ok()) return reply(group.status());
          v1::PlantResponse response;
          response.set_space_id(group->value);
          reply(response.SerializeAsString());
        },
        origin);
  }

  // ---- On the node that holds the data

  void HandleRelayedRequest(NodeRelay::MessageType type, const std::string& encoded, const ReplyFn& reply) {
    v1::ReadPartRequest request;
    if (!request.ParseFromString(encoded)) return reply(MalformedCall());
    const auto send_chunk = [reply](const Result<BackupPartStream::Chunk>& chunk) {
      if (!chunk.ok()) return reply(chunk.status());
      v1::PartPiece message;
      message.set_data(chunk->bytes.ToString());
      message.set_last(chunk->last);
      reply(message.SerializeAsString());
    };
    const std::uint64_t pin = request.part().pin();
    switch (type) {
      case MessageType::kPin:
        return pins_.Pin(request.part(), ReplyWhenDone(reply));
      case MessageType::kRead:
        return pin != 0 ? pins_.Read(request, send_chunk) : send_chunk(deleted_.Read(request));
      case MessageType::kListDeleted:
        return reply(deleted_.List().SerializeAsString());
      case MessageType::kRenew:
      case MessageType::kUnpin:
        type == MessageType::kRenew ? pins_.Renew(pin) : pins_.Unpin(pin);
        return reply(std::string());
      default:
        break;
    }
    reply(MalformedCall());
  }

  spaces::SpaceManager& manager_;
  spaces::SpaceContext& space_context_;
  const SpaceAdminService& space_service_;
  spaces::TransactionManager& transactions_;
  std::function<void()> on_full_backup_ = [] {};
  BackupPins pins_{manager_};
  DeletedSpaces deleted_{manager_};
  spaces::SpaceRestorer restorer_{manager_};
  NodeRelay relay_{space_context_, spaces::Channel::kBackups,
                   std::bind_front(&BackupServiceImpl::HandleRelayedRequest, this)};
  std::map<std::uint64_t, std::uint64_t> pin_renewed_ns_;  // For each pin, when kRenew was last broadcast.
};

}  // namespace

std::unique_ptr<BackupService> BackupService::Make(NodeCallDispatcher& calls, spaces::SpaceManager& manager,
                                                   const SpaceAdminService& space_service,
                                                   spaces::TransactionManager& transactions) {
  return std::make_unique<BackupServiceImpl>(calls, manager, space_service, transactions);
}

}  // namespace quorate::server
