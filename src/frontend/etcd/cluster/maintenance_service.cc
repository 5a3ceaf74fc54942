#include "frontend/etcd/cluster/maintenance_service.h"

#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "frontend/etcd/calls/poll.h"
#include "frontend/etcd/common/errors.h"
#include "frontend/etcd/kv/convert.h"

namespace quorate::frontend::etcd {
namespace {

// Formats the alarm as Go's protobuf library does, including the trailing space.
std::string FormatAlarm(const coord::Alarm& alarm) {
  std::string text = "memberID:" + std::to_string(alarm.member.value) + " ";
  if (alarm.type != coord::AlarmType::kNone) text += "alarm:" + std::string(AlarmName(alarm.type)) + " ";
  return text;
}

}  // namespace

void MaintenanceService::Status(std::string_view message, const Reply& reply) {
  etcdserverpb::StatusRequest wire;
  if (!ParseRequest(message, &wire, reply)) return;
  ReadThen<coord::StatusInfo>(wiring_.backend, coord::StatusQuery(), reply,
                              [this, reply](coord::StatusInfo status, Revision revision) {
                                const coord::ClusterView view = wiring_.backend.cluster();
                                etcdserverpb::StatusResponse response;
                                FillHeader(wiring_.backend, revision, response.mutable_header());
                                response.set_version(wiring_.options.server_version);
                                response.set_dbsize(static_cast<std::int64_t>(status.size_bytes));
                                // The two sizes are equal, because defragmentation does not lower what the quota
                                // counts.
                                response.set_dbsizeinuse(static_cast<std::int64_t>(status.size_bytes));
                                response.set_dbsizequota(status.quota_bytes.value_or(wiring_.options.quota_bytes));
                                response.set_leader(view.leader.value);
                                response.set_raftterm(view.term);
                                response.set_raftindex(view.commit.value);
                                response.set_raftappliedindex(view.applied.value);
                                response.set_islearner(view.self_is_learner);
                                response.set_storageversion(MajorAndMinor(wiring_.options.server_version) + ".0");
                                response.mutable_downgradeinfo();
                                if (!view.leader) response.add_errors(NoLeader().message());
                                for (const coord::Alarm& alarm : status.alarms) response.add_errors(FormatAlarm(alarm));
                                for (std::string& problem : status.problems) response.add_errors(std::move(problem));
                                reply.Send(response);
                              });
}

void MaintenanceService::Alarm(std::string_view message, const Reply& reply) {
  etcdserverpb::AlarmRequest wire;
  if (!ParseRequest(message, &wire, reply)) return;
  const auto type = static_cast<coord::AlarmType>(wire.alarm());
  const auto respond = [this, reply](Revision revision, const std::vector<coord::Alarm>& alarms) {
    etcdserverpb::AlarmResponse out;
    FillHeader(wiring_.backend, revision, out.mutable_header());
    for (const coord::Alarm& alarm : alarms) {
      etcdserverpb::AlarmMember* listed = out.add_alarms();
      listed->set_memberid(alarm.member.value);
      listed->set_alarm(static_cast<etcdserverpb::AlarmType>(alarm.type));
    }
    reply.Send(out);
  };
  const bool is_get = wire.action() == etcdserverpb::AlarmRequest::GET;
  // Listing follows a read barrier, because etcd clients use this call to check that the cluster has a quorum.
  const auto list = [this, reply, respond, type, is_get] {
    ReadThen<coord::StatusInfo>(wiring_.backend, coord::StatusQuery(), reply,
                                [respond, type, is_get](coord::StatusInfo status, Revision revision) {
                                  std::erase_if(status.alarms, [type, is_get](const coord::Alarm& alarm) {
                                    return !is_get || (type != coord::AlarmType::kNone && alarm.type != type);
                                  });
                                  respond(revision, status.alarms);
                                });
  };
  // Listing the alarms needs no admin privilege.
  if (is_get) return WhenReadable(wiring_.backend, false, net::AnswerSize::kSmall, reply, list);
  const coord::AlarmRequest change{wire.action() == etcdserverpb::AlarmRequest::ACTIVATE,
                                   {ReplicaId(wire.memberid()), type}};
  wiring_.backend.Admit(reply.context(), coord::Privilege::kAdmin, [=, this](const coord::AuthResult& result) {
    if (!result.status.ok()) return reply.Fail(result.status);
    if (!reply.live()) return;
    if (type == coord::AlarmType::kNone) {
      return WhenReadable(wiring_.backend, false, net::AnswerSize::kSmall, reply, list);
    }
    ProposeThen(wiring_.backend, change, reply, [respond](const coord::CommandOutcome& outcome) {
      respond(outcome.revision, std::get<coord::AlarmResponse>(outcome.body).alarms);
    });
  });
}

void MaintenanceService::Defragment(std::string_view message, const Reply& reply) {
  etcdserverpb::DefragmentRequest wire;
  if (!ParseRequest(message, &wire, reply)) return;

  // Operators usually defragment right after a compaction, which this member may not have applied yet. Without a
  // quorum, it frees what it can.
  if (!wiring_.backend.cluster().leader) {
    DefragmentAfterRemoval(reply);
    return;
  }
  wiring_.backend.ReadBarrier(reply.context(), [this, reply](const quorate::Status&) {
    if (reply.live()) DefragmentAfterRemoval(reply);
  });
}

void MaintenanceService::DefragmentAfterRemoval(const Reply& reply) {
  const auto await_end = [this, reply](std::uint64_t, Revision) {
    PollUntilDone(wiring_, coord::DefragmentQuery(), reply,
                  [reply] { reply.Send(etcdserverpb::DefragmentResponse()); });
  };
  PollUntilDone(wiring_, coord::RemovalQuery{wiring_.backend.cluster().revision}, reply, [this, reply, await_end] {
    ReadThen<std::uint64_t>(wiring_.backend, coord::DefragmentQuery{.starts = true}, reply, await_end);
  });
}

void MaintenanceService::MoveLeader(std::string_view message, const Reply& reply) {
  etcdserverpb::MoveLeaderRequest wire;
  if (!ParseRequest(message, &wire, reply)) return;
  wiring_.backend.MoveLeader(reply.context(), ReplicaId(wire.targetid()), [reply](const quorate::Status& status) {
    if (!reply.live()) return;
    if (!status.ok()) return reply.Fail(status);
    reply.Send(etcdserverpb::MoveLeaderResponse());
  });
}

void MaintenanceService::Hash(std::string_view message, const Reply& reply) {
  etcdserverpb::HashRequest wire;
  if (!ParseRequest(message, &wire, reply)) return;
  ReadThen<coord::HashKv>(wiring_.backend, coord::HashQuery(), reply,
                          [this, reply](const coord::HashKv& hash, Revision revision) {
                            etcdserverpb::HashResponse response;
                            FillHeader(wiring_.backend, revision, response.mutable_header());
                            response.set_hash(hash.hash);
                            reply.Send(response);
                          });
}

void MaintenanceService::HashKv(std::string_view message, const Reply& reply) {
  etcdserverpb::HashKVRequest wire;
  if (!ParseRequest(message, &wire, reply)) return;
  ReadThen<coord::HashKv>(
      wiring_.backend, coord::HashQuery{wire.revision()}, reply,
      [this, reply](const coord::HashKv& hash, Revision revision) {
        etcdserverpb::HashKVResponse response;
        FillHeader(wiring_.backend, revision, response.mutable_header());
        response.set_hash(hash.hash);
        response.set_compact_revision(hash.compact_revision > 0 ? hash.compact_revision : -1);  // -1: never compacted
        response.set_hash_revision(hash.hash_revision);
        reply.Send(response);
      });
}

}  // namespace quorate::frontend::etcd
