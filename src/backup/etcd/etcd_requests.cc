#include "backup/etcd/etcd_requests.h"

#include <google/protobuf/io/coded_stream.h>

#include <utility>

#include "base/base64.h"
#include "etcd/stored_request.pb.h"
#include "frontend/etcd/kv/convert.h"

namespace quorate::server::etcd_file {
namespace {

using etcdserverpb::InternalRaftRequest;
using google::protobuf::RepeatedPtrField;

bool ParseMessage(std::string_view bytes, google::protobuf::MessageLite* message) {
  google::protobuf::io::CodedInputStream input(reinterpret_cast<const std::uint8_t*>(bytes.data()),
                                               static_cast<int>(bytes.size()));
  input.SetRecursionLimit(2 * coord::kTxnDepthMax + 2);  // Each level of a transaction takes two messages.
  return message->ParseFromCodedStream(&input) && input.ConsumedEntireMessage();
}

// No client waits for the results, so avoid reading them. Range operations remain as count-only, because they still
// fail the transaction if their revision is unavailable.
void StripUnusedResults(bool keep_prev_kv, etcdserverpb::TxnRequest* txn);
void StripUnusedResults(bool keep_prev_kv, RepeatedPtrField<etcdserverpb::RequestOp>* operations) {
  for (etcdserverpb::RequestOp& operation : *operations) {
    if (operation.has_request_range()) operation.mutable_request_range()->set_count_only(true);
    if (operation.has_request_txn()) StripUnusedResults(keep_prev_kv, operation.mutable_request_txn());
    if (keep_prev_kv) continue;  // prev_kv needs read permission, which the user may lack.
    if (operation.has_request_put()) operation.mutable_request_put()->set_prev_kv(false);
    if (operation.has_request_delete_range()) operation.mutable_request_delete_range()->set_prev_kv(false);
  }
}
void StripUnusedResults(bool keep_prev_kv, etcdserverpb::TxnRequest* txn) {
  StripUnusedResults(keep_prev_kv, txn->mutable_success());
  StripUnusedResults(keep_prev_kv, txn->mutable_failure());
}

coord::CommandBody ToKvCommand(InternalRaftRequest* request) {
  const bool has_user = request->header().auth_revision() != 0;
  if (request->has_put()) {
    if (!has_user) request->mutable_put()->set_prev_kv(false);
    return frontend::etcd::FromWire(request->mutable_put());
  }
  if (request->has_delete_range()) {
    if (!has_user) request->mutable_delete_range()->set_prev_kv(false);
    return frontend::etcd::FromWire(request->mutable_delete_range());
  }
  StripUnusedResults(has_user, request->mutable_txn());
  return frontend::etcd::FromWire(request->mutable_txn());
}

// Since etcd 3.5, the member that receives the request hashes the password, and logs the hash in base64.
Result<std::string> ResolvePasswordHash(const std::string& password, const std::string& hashed,
                                        const PasswordHasher& hash) {
  if (hashed.empty()) return password.empty() ? std::string() : hash(password);
  std::string decoded;
  std::string error;
  if (!DecodeBase64(hashed, &decoded, &error)) return Status::DataLoss("a password's hash: " + error);
  return decoded;
}

coord::CommandBody ToRoleCommand(const InternalRaftRequest& request) {
  if (request.has_auth_role_add()) return coord::AddRole{request.auth_role_add().name()};
  if (request.has_auth_role_delete()) return coord::DeleteRole{request.auth_role_delete().role()};
  if (request.has_auth_role_revoke_permission()) {
    const auto& revoke = request.auth_role_revoke_permission();
    return coord::RevokePermission{revoke.role(), revoke.key(), revoke.range_end()};
  }
  const auto& grant = request.auth_role_grant_permission();
  return coord::GrantPermission{
      grant.name(),
      {static_cast<coord::Permission::Type>(grant.perm().permtype()), grant.perm().key(), grant.perm().range_end()}};
}

Result<coord::CommandBody> ToUserCommand(const InternalRaftRequest& request, const PasswordHasher& hash) {
  if (request.has_auth_user_add()) {
    const auto& add = request.auth_user_add();
    const bool no_password = add.options().no_password();
    const Result<std::string> password_hash =
        no_password ? std::string() : ResolvePasswordHash(add.password(), add.hashedpassword(), hash);
    if (!password_hash.ok()) return password_hash.status();
    return coord::CommandBody(coord::AddUser{add.name(), *password_hash, no_password});
  }
  if (request.has_auth_user_change_password()) {
    const auto& change = request.auth_user_change_password();
    ASSIGN_OR_RETURN(const std::string password_hash,
                     ResolvePasswordHash(change.password(), change.hashedpassword(), hash));
    return coord::CommandBody(coord::ChangePassword{change.name(), password_hash});
  }
  if (request.has_auth_user_delete()) {
    return coord::CommandBody(coord::DeleteUser{request.auth_user_delete().name()});
  }
  if (request.has_auth_user_grant_role()) {
    const auto& grant = request.auth_user_grant_role();
    return coord::CommandBody(coord::GrantRole{grant.user(), grant.role()});
  }
  const auto& revoke = request.auth_user_revoke_role();
  return coord::CommandBody(coord::RevokeRole{revoke.name(), revoke.role()});
}

bool ChangesUsers(const InternalRaftRequest& request) {
  return request.has_auth_user_add() || request.has_auth_user_delete() || request.has_auth_user_change_password() ||
         request.has_auth_user_grant_role() || request.has_auth_user_revoke_role();
}
bool ChangesRoles(const InternalRaftRequest& request) {
  return request.has_auth_role_add() || request.has_auth_role_delete() || request.has_auth_role_grant_permission() ||
         request.has_auth_role_revoke_permission();
}

// Converts the requests that etcd applies without a permission check: compactions, lease grants and alarms.
std::optional<coord::CommandBody> ToServerCommand(const InternalRaftRequest& request) {
  if (request.has_compaction()) return coord::CompactRequest{request.compaction().revision()};
  if (request.has_lease_grant()) {
    return coord::LeaseGrantRequest{request.lease_grant().id(), request.lease_grant().ttl()};
  }
  if (!request.has_alarm() || request.alarm().action() == etcdserverpb::AlarmRequest::GET) return std::nullopt;
  const bool activate = request.alarm().action() == etcdserverpb::AlarmRequest::ACTIVATE;
  return coord::AlarmRequest{
      activate, {ReplicaId(request.alarm().memberid()), static_cast<coord::AlarmType>(request.alarm().alarm())}};
}

Result<std::optional<coord::CommandBody>> ToAuthorizedCommand(InternalRaftRequest* request,
                                                              const PasswordHasher& hash) {
  using Body = std::optional<coord::CommandBody>;
  if (request->has_put() || request->has_delete_range() || request->has_txn()) return Body(ToKvCommand(request));
  if (request->has_lease_revoke()) return Body(coord::LeaseRevokeRequest{request->lease_revoke().id()});
  if (request->has_auth_enable()) return Body(coord::AuthEnable{});
  if (request->has_auth_disable()) return Body(coord::AuthDisable{});
  if (ChangesRoles(*request)) return Body(ToRoleCommand(*request));
  if (!ChangesUsers(*request)) return Body();
  ASSIGN_OR_RETURN(coord::CommandBody change, ToUserCommand(*request, hash));
  return Body(std::move(change));
}

}  // namespace

Result<LoggedRequest> DecodeRequest(std::string_view encoded, const PasswordHasher& hash) {
  LoggedRequest logged;
  etcdserverpb::AnyRaftRequest any;
  if (encoded.empty() || !ParseMessage(encoded, &any) || !any.has_header()) return logged;  // Empty, or a v2 request.
  InternalRaftRequest request;
  if (!ParseMessage(encoded, &request))
    return Status::DataLoss(
        "a request in etcd's log is damaged, nested too deeply, or has a name or password that is not UTF-8");
  if (!request.GetReflection()->GetUnknownFields(request).empty()) {
    return Status::DataLoss("a request in etcd's log is of a kind that this build does not know");
  }
  for (const etcdserverpb::LeaseCheckpoint& lease : request.lease_checkpoint().checkpoints()) {
    logged.leases.push_back({lease.id(), lease.remaining_ttl()});
  }
  if (std::optional<coord::CommandBody> body = ToServerCommand(request)) {
    logged.command = coord::Command{{}, *std::move(body)};
    logged.command->envelope.auth_revision = coord::kServerAuthRevision;
    return logged;
  }
  ASSIGN_OR_RETURN(std::optional<coord::CommandBody> body, ToAuthorizedCommand(&request, hash));
  if (!body.has_value()) return logged;
  logged.command = coord::Command{{}, *std::move(body)};
  logged.command->envelope.principal = request.header().username();
  logged.command->envelope.auth_revision = request.header().auth_revision();
  return logged;
}

}  // namespace quorate::server::etcd_file
