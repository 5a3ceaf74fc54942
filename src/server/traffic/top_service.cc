#include "server/traffic/top_service.h"

#include <algorithm>
#include <array>
#include <cmath>
#include <utility>

#include "base/limits/log_topics.h"
#include "coord/errors.h"
#include "coord/space/errors.h"
#include "frontend/etcd/common/node_method.h"
#include "server/traffic/usage_messages.h"

namespace quorate::server {
namespace {

constexpr std::uint64_t kTopReplyTimeoutNs = 2 * kSecond;
constexpr int kStorageScansMax = 4;
constexpr int kKeysPerScanStep = 2'000;
constexpr std::array kScannedModels{std::pair(store::Model::kEtcd, requests::Protocol::kEtcd),
                                    std::pair(store::Model::kZnode, requests::Protocol::kZooKeeper),
                                    std::pair(store::Model::kConsul, requests::Protocol::kConsul)};

}  // namespace

struct TopService::StorageScan {
  v1::TopRequest request;
  CallReply reply;
  requests::UsageTables tables = requests::UsageTables();
  std::size_t model = 0;  // An index into kScannedModels.
  std::string next_key = {};
};

TopService::TopService(NodeCallDispatcher& calls, spaces::SpaceManager& manager, requests::NodeContext& requests)
    : manager_(manager),
      context_(manager.context()),
      requests_(requests),
      relay_(context_, spaces::Channel::kTraffic, std::bind_front(&TopService::OnRelayedRequest, this)) {
  calls.Register<v1::TopRequest>(NodeMethod::kTop, std::bind_front(&TopService::Top, this));
  calls.Register<v1::TopRequest>(NodeMethod::kStorageByPrefix, std::bind_front(&TopService::Storage, this));
  calls.Register<v1::DisconnectRequest>(NodeMethod::kDisconnect, std::bind_front(&TopService::Disconnect, this));
}

void TopService::Tick() {
  relay_.Tick();
  if (context_.now_ns() < next_second_ns_) return;
  next_second_ns_ = context_.now_ns() + kSecond;
  requests_.leases.Expire(context_.now_ns());
  RenewLogBudgets();
}

Status TopService::CheckSpaceExists(const std::string& name) const {
  return manager_.GroupOf(name) ? Status::Ok() : coord::errors::NoSuchSpace(name);
}

void TopService::Top(const v1::TopRequest& request, const CallReply& reply) {
  if (const Status valid = ValidateTopRequest(request); !valid.ok()) return reply(valid);
  if (const Status exists = CheckSpaceExists(request.space()); !exists.ok()) return reply(exists);
  v1::TopRequest for_nodes = request;
  for_nodes.set_rows(kTopRowsMax);
  relay_.AskAllNodes(kTop, for_nodes.SerializeAsString(), kTopReplyTimeoutNs, [request, reply](const Replies& replies) {
    requests::UsageTables tables;
    SpaceUsageTable spaces;
    for (const std::string& message : replies.messages) {
      v1::TopResponse part;
      if (!part.ParseFromString(message)) continue;
      MergeTopResponse(part, &tables);
      for (const v1::SpaceUsage& usage : part.spaces()) spaces.Add(usage);
    }
    v1::TopResponse response = MakeTopResponse(tables, request);
    spaces.AddHeaviestTo(request, &response);
    for (const std::string& member : replies.missing_members) response.add_missing_members(member);
    reply(response.SerializeAsString());
  });
}

void TopService::Storage(const v1::TopRequest& request, const CallReply& reply) {
  if (const Status valid = ValidateTopRequest(request); !valid.ok()) return reply(valid);
  if (const Status exists = CheckSpaceExists(request.space()); !exists.ok()) return reply(exists);
  NodeId node = context_.self;
  const coord::Space* space = context_.table().FindByName(request.space());
  if (space != nullptr && !coord::ReplicaOnNode(node, space->voters)) {
    const auto voter =
        std::ranges::find_if(space->voters, [this](ReplicaId id) { return context_.router.IsReachable(id); });
    node = voter == space->voters.end() ? NodeId() : context_.NodeOf(*voter);
  }
  relay_.SendRequest(node, kStorage, request.SerializeAsString(), [reply](Result<std::string> scanned) {
    // The relay carries no reason. Only the limit on running scans refuses with this code.
    if (scanned.status().code() == StatusCode::kResourceExhausted) scanned = coord::errors::TooManyRequests();
    reply(std::move(scanned));
  });
}

void TopService::Disconnect(const v1::DisconnectRequest& request, const CallReply& reply) {
  if (request.caller().empty() && request.address().empty())
    return reply(Status::InvalidArgument("quorate: name the caller or the address to disconnect"));
  if (const Status exists = CheckSpaceExists(request.space()); !exists.ok()) return reply(exists);
  relay_.AskAllNodes(kDisconnect, request.SerializeAsString(), kTopReplyTimeoutNs, [reply](const Replies& replies) {
    v1::DisconnectResponse response;
    for (const std::string& message : replies.messages) {
      if (v1::DisconnectResponse part; part.ParseFromString(message))
        response.set_closed(response.closed() + part.closed());
    }
    for (const std::string& member : replies.missing_members) response.add_missing_members(member);
    reply(response.SerializeAsString());
  });
}

// ---- This node's part

void TopService::OnRelayedRequest(NodeRelay::MessageType type, const std::string& encoded, const CallReply& reply) {
  v1::TopRequest top;
  v1::DisconnectRequest disconnect;
  if (type == kTop && top.ParseFromString(encoded)) {
    LocalTop(top, reply);
  } else if (type == kStorage && top.ParseFromString(encoded)) {
    if (running_scans_ == kStorageScansMax) return reply(coord::errors::TooManyRequests());
    ++running_scans_;
    if (top.space().empty()) top.set_space(std::string(coord::kDefaultSpace));
    ContinueScan(std::make_shared<StorageScan>(StorageScan{top, reply}));
  } else if (type == kDisconnect && disconnect.ParseFromString(encoded)) {
    const auto response = std::make_shared<v1::DisconnectResponse>();
    const std::string caller = requests::UnescapeText(disconnect.caller()).substr(0, requests::kKeyBytesMax);
    const auto close = [response, disconnect, caller](requests::RequestGate& gate) {
      response->set_closed(response->closed() + gate.Disconnect(disconnect.space(), caller, disconnect.address()));
    };
    VisitGates(close, [response, reply] { reply(response->SerializeAsString()); });
  } else {
    reply(Status::InvalidArgument("quorate: the request is malformed"));
  }
}

void TopService::LocalTop(const v1::TopRequest& request, const CallReply& reply) {
  const auto tables = std::make_shared<requests::UsageTables>();
  requests_.leases.ForEach([&](const std::string& space, const requests::LeaseTracker::Holder& holder) {
    if (!request.space().empty() && space != request.space()) return;
    ++tables->callers.At({space, holder.protocol, holder.caller}).leases;
    ++tables->addresses.At({space, holder.protocol, holder.host}).leases;
  });
  VisitGates([tables, space = request.space()](requests::RequestGate& gate) { gate.AddUsage(space, tables.get()); },
             [this, tables, request, reply] {
               v1::TopResponse response = MakeTopResponse(*tables, request);
               LocalSpaceUsage(*tables, request.space()).AddHeaviestTo(request, &response);
               reply(response.SerializeAsString());
             });
}

SpaceUsageTable TopService::LocalSpaceUsage(const requests::UsageTables& tables, const std::string& only_space) const {
  SpaceUsageTable spaces;
  for (const auto& [space, memory] : manager_.capacity().MemoryBySpace()) {
    if (!only_space.empty() && space != only_space) continue;
    v1::SpaceUsage usage;
    usage.set_space(space);
    usage.set_memory_bytes(memory.total_bytes());
    spaces.Add(usage);
  }

  // A client may name any space, and only those that exist do work.
  for (const auto& [key, row] : tables.callers.rows()) {
    if (row.cpu_microseconds == 0 || std::get<0>(key).empty()) continue;
    v1::SpaceUsage usage;
    usage.set_space(requests::EscapeText(std::get<0>(key)));
    usage.set_cpu_microseconds(static_cast<std::uint64_t>(std::ceil(row.cpu_microseconds)));
    spaces.Add(usage);
  }
  return spaces;
}

void TopService::VisitGates(const std::function<void(requests::RequestGate&)>& visit, const std::function<void()>& done,
                            std::size_t index) {
  if (index >= requests_.gates.size()) return done();
  requests::RequestGate& gate = *requests_.gates[index];
  const auto visit_next = lifetime_.Guard([this, visit, done, index] { VisitGates(visit, done, index + 1); });
  gate.Post([&gate, &main_thread = context_.node.executor, visit, visit_next] {
    visit(gate);
    main_thread.Post(visit_next);
  });
}

// The scan yields after each step, so its sums are not those of a single revision.
void TopService::ContinueScan(const std::shared_ptr<StorageScan>& scan) {
  const coord::Machine* machine = manager_.LocalMachine(manager_.GroupOf(scan->request.space()));
  if (machine == nullptr || scan->model == kScannedModels.size()) {
    --running_scans_;
    if (machine == nullptr) return scan->reply(Status::Unavailable("quorate: the replica is not ready: try again"));
    return scan->reply(MakeTopResponse(scan->tables, scan->request).SerializeAsString());
  }
  const std::pair model = kScannedModels.at(scan->model);
  requests::UsageTable::Hint hint;
  int keys = 0;
  const auto add = [&](std::string_view key, std::uint64_t bytes, std::uint64_t history_bytes) {
    if (++keys > kKeysPerScanStep) {
      scan->next_key = key;
      return false;
    }
    requests::Usage& row =
        scan->tables.prefixes.At({scan->request.space(), model.second, requests::PrefixOf(key)}, &hint);
    row.stored_bytes += static_cast<double>(bytes);
    row.history_bytes += static_cast<double>(history_bytes);
    return true;
  };
  machine->VisitSizes(model.first, std::exchange(scan->next_key, {}), add);
  if (scan->next_key.empty()) ++scan->model;
  context_.node.executor.Post(lifetime_.Guard([this, scan] { ContinueScan(scan); }));
}

}  // namespace quorate::server
