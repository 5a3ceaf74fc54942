#include "coord/session/sessions.h"

#include <algorithm>

#include "base/bug.h"
#include "base/check.h"
#include "base/codec.h"
#include "base/limits/sliced_task.h"
#include "base/time_units.h"
#include "coord/errors.h"

namespace quorate::coord {
namespace {

using store::Table;

constexpr std::uint64_t kMsPerSecond = 1'000;
constexpr std::uint64_t kSequenceLeap = std::uint64_t{1} << 32;  // more commands than can be under way

std::string EncodeId(std::int64_t lease) {
  Writer w;
  w.PutOrdered64(static_cast<std::uint64_t>(lease));
  return std::move(w).Take();
}

// A lease's longest TTL is below 2^63 ns, so this cannot overflow while cluster time is below 290 years.
std::uint64_t DeadlineAfter(std::uint64_t now_ns, std::uint64_t ttl_ms) {
  return now_ns + ttl_ms * kMillisecond;
}

std::int64_t Number(SessionId id) {
  return static_cast<std::int64_t>(id.value);
}

}  // namespace

Sessions::Sessions(Tables& tables, store::Keyspace& mvcc, std::int64_t min_ttl)
    : tables_(tables), mvcc_(mvcc), min_ttl_(min_ttl) {
  Load();
}

void Sessions::Load() {
  tables_.Scan(Table::kSession, [this](std::string_view key, std::string_view value) {
    Reader k(key);
    const auto id = static_cast<std::int64_t>(k.GetOrdered64());
    const std::optional<SessionRecord> record = DecodeSession(value);
    if (!k.Done() || !record) return tables_.Damaged("the record of session " + std::to_string(id));
    AddToViews(id, {*record, {}});
  });
  tables_.Scan(Table::kSessionKey, [this](std::string_view key, std::string_view) {
    Reader k(key);
    const auto lease = static_cast<std::int64_t>(k.GetOrdered64());
    const auto session = sessions_.find(lease);
    if (!k.ok() || session == sessions_.end() || !mvcc_.Exists(k.rest())) {
      return tables_.Damaged("the list of keys of session " + std::to_string(lease));
    }
    const auto [owner, fresh] = owner_.emplace(std::string(k.rest()), lease);
    if (!fresh) return tables_.Damaged("the list of keys of session " + std::to_string(owner->second));
    session->second->keys.insert(owner);
    attached_key_bytes_ += owner->first.size();
  });
}

std::optional<Sessions::Found> Sessions::FindKind(std::int64_t id, Kind kind) {
  const Found found = sessions_.find(id);
  if (found == sessions_.end() || found->second->kind != kind) return std::nullopt;
  return found;
}

const SessionRecord& Sessions::record(std::int64_t id) const {
  const auto found = sessions_.find(id);
  CHECK(found != sessions_.end()) << "session " << id << " has ended";
  return *found->second;
}

void Sessions::AddToViews(std::int64_t lease, Session session) {
  if (session.kind == Kind::kLease) ++lease_count_;
  deadlines_.insert({session.deadline_ns, lease});
  sessions_.emplace(lease, std::make_unique<Session>(std::move(session)));
}

void Sessions::Add(std::int64_t id, Session session) {
  tables_.Insert(Table::kSession, EncodeId(id), Bytes(EncodeSession(session)));
  AddToViews(id, std::move(session));
}

void Sessions::Prolong(Found found, std::uint64_t now_ns) {
  const std::int64_t id = found->first;
  Session& session = *found->second;
  const std::uint64_t deadline_ns = DeadlineAfter(now_ns, session.ttl_ms);
  if (deadline_ns == session.deadline_ns) return;
  const std::string before = EncodeSession(session);
  deadlines_.erase({session.deadline_ns, id});
  session.deadline_ns = deadline_ns;
  deadlines_.insert({deadline_ns, id});
  tables_.Replace(Table::kSession, EncodeId(id), before, Bytes(EncodeSession(session)));
}

void Sessions::DeleteKeysAndEnd(Found found) {
  for (const Owners::iterator owner : found->second->keys) {
    CHECK(mvcc_.Delete(owner->first)) << "an attached key must exist";
  }
  End(found);
}

Result<LeaseGrantResponse> Sessions::Grant(const LeaseGrantRequest& request, std::uint64_t now_ns) {
  if (request.id == 0) return errors::LeaseNotFound();
  if (request.ttl > kLeaseTtlMax) return errors::LeaseTtlTooLarge();
  if (Exists(request.id)) return errors::LeaseExists();
  Session session;
  const std::int64_t ttl = std::max(request.ttl, min_ttl_);
  session.ttl_ms = static_cast<std::uint64_t>(ttl) * kMsPerSecond;
  session.deadline_ns = DeadlineAfter(now_ns, session.ttl_ms);
  Add(request.id, std::move(session));
  return LeaseGrantResponse{request.id, ttl};
}

LeaseRenewResponse Sessions::Renew(const LeaseRenewRequest& request, std::uint64_t now_ns) {
  const std::optional<Found> found = FindKind(request.id, Kind::kLease);
  if (!found) return {.ttl = 0};
  Prolong(*found, now_ns);
  return {.ttl = static_cast<std::int64_t>((*found)->second->ttl_ms / kMsPerSecond)};
}

Result<LeaseRevokeResponse> Sessions::Revoke(const LeaseRevokeRequest& request) {
  const std::optional<Found> found = FindKind(request.id, Kind::kLease);
  if (!found) return errors::LeaseNotFound();
  DeleteKeysAndEnd(*found);
  return LeaseRevokeResponse{};
}

Result<OpenSessionResponse> Sessions::Open(const OpenSessionRequest& request, std::uint64_t now_ns) {
  if (!request.id) return Status::InvalidArgument("quorate: a session's id must not be 0");
  if (request.ttl_ms < kSessionTtlMinMs || request.ttl_ms > kSessionTtlMaxMs) return errors::SessionTtlOutOfRange();
  if (Exists(Number(request.id))) return errors::SessionExists(request.id);
  Session session;
  session.kind = Kind::kNative;
  session.ttl_ms = request.ttl_ms;
  session.deadline_ns = DeadlineAfter(now_ns, session.ttl_ms);
  Add(Number(request.id), std::move(session));
  return OpenSessionResponse{};
}

Result<CloseSessionResponse> Sessions::Close(const CloseSessionRequest& request) {
  const std::optional<Found> found = FindKind(Number(request.id), Kind::kNative);
  if (!found) return errors::SessionNotFound(request.id);
  DeleteKeysAndEnd(*found);
  return CloseSessionResponse{};
}

RenewSessionsResponse Sessions::Renew(const RenewSessionsRequest& request, std::uint64_t now_ns) {
  RenewSessionsResponse response;
  for (const SessionId id : request.ids) {
    const std::optional<Found> found = FindKind(Number(id), Kind::kNative);
    if (!found) continue;
    Prolong(*found, now_ns);
    response.alive.push_back(id);
  }
  return response;
}

Result<std::uint64_t> Sessions::Move(SessionId id, std::uint64_t ttl_ms, std::uint64_t now_ns) {
  if (ttl_ms < kSessionTtlMinMs || ttl_ms > kSessionTtlMaxMs) return errors::SessionTtlOutOfRange();
  const std::optional<Found> found = FindKind(Number(id), Kind::kNative);
  if (!found) return errors::SessionNotFound(id);
  Session& session = *(*found)->second;
  const std::string before = EncodeSession(session);
  session.ttl_ms = ttl_ms;
  session.last_sequence += kSequenceLeap;
  tables_.Replace(Table::kSession, EncodeId(Number(id)), before, Bytes(EncodeSession(session)));
  Prolong(*found, now_ns);
  return session.last_sequence;
}

Status Sessions::CheckTurn(SessionId id, std::uint64_t sequence) const {
  const std::optional<std::uint64_t> last = LastSequence(id);
  if (!last) return errors::SessionNotFound(id);
  if (QUORATE_BUG(zk_former_connection_writes) && sequence / kSequenceLeap < *last / kSequenceLeap) return {};
  if (sequence <= *last) {
    return QUORATE_BUG(coord_session_command_twice) ? Status() : errors::SessionTurnTaken(id, sequence);
  }
  if (sequence != *last + 1 && !QUORATE_BUG(coord_session_gap_ignored)) {
    return errors::SessionGap(id, sequence, *last);
  }
  return {};
}

void Sessions::TakeTurn(SessionId id, std::uint64_t sequence) {
  Session& session = *sessions_.at(Number(id));
  Writer before, after;
  EncodeSession(session, &before);
  session.last_sequence = std::max(session.last_sequence, sequence);  // it falls with a seeded bug only
  EncodeSession(session, &after);
  tables_.Replace(Table::kSession, EncodeId(Number(id)), before.view(), std::move(after).TakeBytes());
}

std::optional<std::uint64_t> Sessions::LastSequence(SessionId id) const {
  const auto found = sessions_.find(Number(id));
  if (found == sessions_.end() || found->second->kind != Kind::kNative) return std::nullopt;
  return found->second->last_sequence;
}

// The deadline is looked at again: a renewal may have been logged between the leader's look and this command, also by
// another leader.
ExpireResponse Sessions::Expire(const ExpireRequest& request, std::uint64_t now_ns) {
  std::vector<std::int64_t> ended;
  std::vector<std::string_view> keys;
  for (const std::int64_t lease : request.leases) {
    const auto found = sessions_.find(lease);
    if (found == sessions_.end()) continue;
    if (found->second->deadline_ns > now_ns && !QUORATE_BUG(coord_lease_expiry_not_rechecked)) continue;
    ended.push_back(lease);
    keys.append_range(KeysOf(lease));
  }
  if (ended.size() > 1) {
    std::ranges::sort(keys, [](std::string_view a, std::string_view b) {
      SlicedTask::CountWork(1);
      return a < b;
    });
    keys.erase(std::unique(keys.begin(), keys.end()), keys.end());  // the request may name a lease twice
  }
  for (const std::string_view key : keys) CHECK(mvcc_.Delete(key)) << "an attached key must exist";
  for (const std::int64_t lease : ended) {
    const Found found = sessions_.find(lease);
    if (found != sessions_.end()) End(found);
  }
  return {};
}

void Sessions::End(Found found) {
  const std::int64_t id = found->first;
  Session& session = *found->second;
  while (!session.keys.empty()) {
    SlicedTask::CountWork(kChangeWork / 2);
    const auto owner = session.keys.extract(session.keys.begin()).value();
    tables_.Erase(Table::kSessionKey, EncodeAttachment(id, owner->first), {});
    attached_key_bytes_ -= owner->first.size();
    owner_.erase(owner);
  }
  if (session.kind == Kind::kLease) --lease_count_;
  tables_.Erase(Table::kSession, EncodeId(id), EncodeSession(session));
  deadlines_.erase({session.deadline_ns, id});
  sessions_.erase(found);
}

void Sessions::Attach(std::string_view key, std::int64_t lease) {
  if (lease == 0 && owner_.empty()) return;
  const auto owner = owner_.find(key);
  if (owner != owner_.end()) {
    if (owner->second == lease) return;
    sessions_.at(owner->second)->keys.erase(owner);
    tables_.Erase(Table::kSessionKey, EncodeAttachment(owner->second, key), {});
    attached_key_bytes_ -= key.size();
    owner_.erase(owner);
  }
  if (lease == 0) return;
  tables_.Insert(Table::kSessionKey, EncodeAttachment(lease, key), {});
  const auto attached = owner_.emplace(std::string(key), lease).first;
  sessions_.at(lease)->keys.insert(attached);
  attached_key_bytes_ += key.size();
}

std::uint64_t Sessions::memory_bytes() const {
  constexpr std::uint64_t kSessionBytes = 150;     // The object, and its entries in two trees.
  constexpr std::uint64_t kAttachmentBytes = 140;  // Its nodes in two trees.
  return sessions_.size() * kSessionBytes + owner_.size() * kAttachmentBytes + attached_key_bytes_;
}

std::optional<LeaseInfo> Sessions::Find(std::int64_t lease, bool with_keys, std::uint64_t now_ns) const {
  const auto found = sessions_.find(lease);
  if (found == sessions_.end() || found->second->kind != Kind::kLease) return std::nullopt;
  const Session& session = *found->second;
  LeaseInfo info;
  info.id = lease;
  info.granted_ttl = static_cast<std::int64_t>(session.ttl_ms / kMsPerSecond);
  if (session.deadline_ns > now_ns) {
    info.remaining_ttl = static_cast<std::int64_t>((session.deadline_ns - now_ns) / kSecond);
  }
  if (with_keys) {
    info.keys.reserve(session.keys.size());
    for (const Owners::iterator owner : session.keys) {
      SlicedTask::CountWork(kCopyWork);
      info.keys.push_back(owner->first);
    }
  }
  return info;
}

std::vector<SessionId> Sessions::AllNative() const {
  std::vector<SessionId> ids;
  for (const auto& [id, session] : sessions_) {
    if (session->kind == Kind::kNative) ids.emplace_back(static_cast<std::uint64_t>(id));
  }
  return ids;
}

std::vector<std::int64_t> Sessions::All() const {
  std::vector<std::int64_t> all;
  all.reserve(sessions_.size());
  for (const Deadline& deadline : deadlines_) {
    SlicedTask::CountWork(kCopyWork);
    if (sessions_.at(deadline.lease)->kind == Kind::kLease) all.push_back(deadline.lease);
  }
  return all;
}

std::size_t Sessions::KeyCount(std::int64_t lease) const {
  const auto found = sessions_.find(lease);
  return found == sessions_.end() ? 0 : found->second->keys.size();
}

std::vector<std::string_view> Sessions::KeysOf(std::int64_t id) const {
  std::vector<std::string_view> keys;
  const auto found = sessions_.find(id);
  if (found == sessions_.end()) return keys;

  keys.reserve(found->second->keys.size());
  for (const auto owner : found->second->keys) {
    SlicedTask::CountWork(kVisitWork);
    keys.push_back(owner->first);
  }
  return keys;
}

std::pair<std::string_view, std::string_view> Sessions::KeyBoundsOf(std::int64_t id) const {
  const auto& keys = sessions_.at(id)->keys;
  return {(*keys.begin())->first, (*keys.rbegin())->first};
}

}  // namespace quorate::coord
