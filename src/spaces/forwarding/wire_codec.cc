// The overloads are static because the templates in wire_codec.h would not find them in an unnamed namespace.
#include "spaces/forwarding/wire_codec.h"

#include <array>
#include <memory>
#include <tuple>
#include <variant>

#include "coord/checks.h"

namespace quorate::spaces::forwarding {

// ---- generic types

template <class Body>
  requires(std::is_empty_v<Body> || std::tuple_size_v<decltype(coord::kFields<Body>)> != 0)
static void Serialize(WireCodec& wire, Body& body) {
  std::apply([&](auto... field) { wire(body.*field...); }, coord::kFields<Body>);
}

template <class Each, class Variant>
static void SerializeAs(WireCodec& wire, Variant& value) {
  wire(wire.decoding() ? value.template emplace<Each>() : std::get<Each>(value));
}

template <class... Each>
static void SerializeAlternative(WireCodec& wire, std::size_t index, std::variant<Each...>& value) {
  static constexpr std::array kSerializers{&SerializeAs<Each, std::variant<Each...>>...};
  wire.Require(index < kSerializers.size());
  if (wire.ok()) kSerializers[index](wire, value);
}

template <class... Each>
static void Serialize(WireCodec& wire, std::variant<Each...>& value) {
  std::size_t index = value.index();
  wire(index);
  SerializeAlternative(wire, index, value);
}

void Serialize(WireCodec& wire, Bytes& bytes) {
  if (!wire.decoding()) return wire.out()->PutBytes(bytes.view());
  bytes = wire.in()->GetShared();
}

void Serialize(WireCodec& wire, Status& status) {
  auto code = static_cast<std::uint32_t>(status.code());
  wire(code);
  if (code == 0) return;
  auto reason = static_cast<std::uint32_t>(status.reason());
  std::string message = status.message();
  wire(reason, message);
  wire.Require(code <= static_cast<std::uint32_t>(StatusCode::kUnauthenticated) && reason <= UINT16_MAX);
  if (wire.decoding()) status = {static_cast<StatusCode>(code), std::move(message), static_cast<Reason>(reason)};
}

// ---- credentials and cluster views

static void Serialize(WireCodec& wire, coord::Identity& identity) {
  wire(identity.principal, identity.auth_revision);
}
static void Serialize(WireCodec& wire, coord::UserCredential& user) {
  wire(user.name);
}
static void Serialize(WireCodec& wire, coord::TokenCredential& token) {
  wire(token.index, token.secret_digest);
}
void Serialize(WireCodec& wire, coord::RequestContext& context) {
  wire(context.who, context.trace_id);
}
// Version 0.9.0 reads the flags as a boolean. It never sees the second flag, which needs kHistoryLevel.
void Serialize(WireCodec& wire, coord::ClusterView& view) {
  constexpr std::uint32_t kAuthEnabled = 1;
  constexpr std::uint32_t kHasHistory = 2;
  std::uint32_t flags = (view.auth_enabled ? kAuthEnabled : 0) | (view.history != 0 ? kHasHistory : 0);
  wire(view.leader, view.term, view.commit, view.applied, view.revision, flags, view.answer_bytes_max);
  wire.Require(flags <= (kAuthEnabled | kHasHistory));
  if (wire.decoding()) view.auth_enabled = (flags & kAuthEnabled) != 0;
  if ((flags & kHasHistory) != 0) wire(view.history);
}

// ---- keys

static void Serialize(WireCodec& wire, store::KeyValue& kv) {
  wire(kv.key, kv.value, kv.create_revision, kv.mod_revision, kv.version, kv.lease);
}
void Serialize(WireCodec& wire, coord::WatchRequest& request) {
  wire(request.key, request.end, request.start_revision, request.prev_kv, request.no_put, request.no_delete);
}
void Serialize(WireCodec& wire, coord::WatchEvent& event) {
  wire(event.event.type, event.event.kv, event.prev_kv);
}
static void Serialize(WireCodec& wire, coord::RangeRequest& range) {
  wire(range.key, range.end, range.limit, range.revision, range.order, range.target, range.keys_only, range.count_only,
       range.min_mod, range.max_mod, range.min_create, range.max_create);
}
static void Serialize(WireCodec& wire, coord::RangeResponse& range) {
  wire(range.kvs, range.more, range.count);
}
static void Serialize(WireCodec& wire, coord::PutResponse& put) {
  wire(put.prev_kv);
}
static void Serialize(WireCodec& wire, coord::IncrementResponse& increment) {
  wire(increment.value);
}
static void Serialize(WireCodec& wire, coord::DeleteRangeResponse& erased) {
  wire(erased.deleted, erased.prev_kvs);
}
static void Serialize(WireCodec& wire, coord::TxnResponse& txn);
static void Serialize(WireCodec& wire, std::shared_ptr<const coord::TxnResponse>& nested) {
  if (wire.decoding()) nested = std::make_shared<coord::TxnResponse>();
  wire(const_cast<coord::TxnResponse&>(*nested));
}
static void Serialize(WireCodec& wire, coord::TxnResponse& txn) {
  wire.Require(++wire.depth <= coord::kTxnDepthMax);
  wire(txn.succeeded, txn.responses);
  --wire.depth;
}

// ---- commands and their outcomes

void Serialize(WireCodec& wire, coord::Command& command) {
  if (!wire.decoding()) return wire.out()->PutBytes(coord::EncodeCommand(command));
  Result<coord::Command> decoded = coord::DecodeCommand(wire.in()->GetShared());
  wire.Require(decoded.ok());
  if (decoded.ok()) command = *std::move(decoded);
}

static void Serialize(WireCodec& wire, coord::LeaseGrantResponse& lease) {
  wire(lease.id, lease.ttl);
}
static void Serialize(WireCodec& wire, coord::LeaseRenewResponse& lease) {
  wire(lease.ttl);
}
static void Serialize(WireCodec& wire, coord::RenewSessionsResponse& sessions) {
  wire(sessions.alive);
}
static void Serialize(WireCodec& wire, coord::RaiseFeatureLevelResponse& raised) {
  wire(raised.level);
}
static void Serialize(WireCodec& wire, coord::MemberInfo& member) {
  wire(member.id, member.name, member.peer_urls, member.client_urls, member.learner);
}
static void Serialize(WireCodec& wire, coord::MembersResponse& response) {
  wire(response.members);
}
static void Serialize(WireCodec& wire, coord::AlarmResponse& response) {
  wire(response.alarms);
}
static void Serialize(WireCodec& wire, coord::AssignTokenResponse& token) {
  wire(token.index);
}
static void Serialize(WireCodec& wire, coord::Partition& partition) {
  wire(partition.number, partition.token);
}
static void Serialize(WireCodec& wire, coord::TicketInfo& ticket) {
  wire(ticket.id, ticket.lock, ticket.owner, ticket.user, ticket.session, ticket.owns_session, ticket.call,
       ticket.thread, ticket.mode, ticket.places, ticket.since_ns, ticket.wait_until_ns, ticket.token, ticket.age_ms,
       ticket.ttl_ms, ticket.ttl_left_ms, ticket.wait_left_ms);
  if (ticket.mode == coord::LockMode::kPartitioned) wire(ticket.assignment.partitions, ticket.assignment.stop_from);
}
static void Serialize(WireCodec& wire, coord::TicketState& state) {
  wire(state.end_status, state.ticket);
}
static void Serialize(WireCodec& wire, coord::LocksChanged& changed) {
  wire(changed.count);
}
// The stat lacks `data_length` and `children`. The ZooKeeper frontend takes its results from the local replica instead.
static void Serialize(WireCodec& wire, coord::ZnodeResult& result) {
  wire(result.path, result.stat);
}
static void Serialize(WireCodec& wire, coord::ZnodesWritten& written) {
  wire(written.results, written.code);
}
static void Serialize(WireCodec& wire, coord::ZnodeSessionAttached& attached) {
  wire(attached.sequence);
}
static void Serialize(WireCodec& wire, coord::ZnodesChanged& changed) {
  wire(changed.count);
}
static void Serialize(WireCodec& wire, coord::ConsulChanged& changed) {
  wire(changed.outcome);
}

template <class... Each>
static constexpr auto ResponseSerializers(coord::Kinds<Each...>) {
  return std::array{&SerializeAs<typename Each::Response, coord::ResponseBody>...};
}

// The times end a message. Times too short for the log are left out.
static void Serialize(WireCodec& wire, WorkTimes& times) {
  constexpr std::uint64_t kReportedMinNs = 100'000;
  const bool present = wire.decoding() ? !wire.in()->AtEnd() : times.apply_ns + times.disk_ns >= kReportedMinNs;
  if (present) wire(times.apply_ns, times.disk_ns);
}

void Serialize(WireCodec& wire, coord::CommandOutcome& outcome) {
  static constexpr auto kSerializers = ResponseSerializers(coord::AllKinds());
  wire(outcome.status, outcome.index, outcome.revision);
  if (outcome.status.ok()) kSerializers.at(outcome.kind)(wire, outcome.body);
  Serialize(wire, outcome.times);
}

// ---- queries and their answers

static void Serialize(WireCodec& wire, coord::TxnQuery& query) {
  wire.decoding() ? coord::DecodeBody(wire.in(), &query.txn) : coord::EncodeBody(query.txn, wire.out());
  wire(query.serializable);
  wire.Require(coord::IsReadOnly(query.txn));
}
static void Serialize(WireCodec& wire, std::shared_ptr<const coord::CommandBody>& body) {
  coord::Command command{{}, wire.decoding() ? coord::CommandBody() : *body};
  wire(command);
  if (wire.decoding()) body = std::make_shared<coord::CommandBody>(std::move(command.body));
}
static void Serialize(WireCodec& wire, coord::RangeQuery& query) {
  wire(query.range, query.page.keys, query.page.bytes, query.single_page_only, query.serializable);
}
static void Serialize(WireCodec& wire, coord::RangeAnswer& answer) {
  wire(answer.range, answer.next_key);
}
static void Serialize(WireCodec& wire, coord::SizeQuery& query) {
  wire(query.request);
}
static void Serialize(WireCodec& wire, coord::HashQuery& query) {
  wire(query.revision);
}
static void Serialize(WireCodec& wire, coord::RemovalQuery& query) {
  wire(query.revision);
}
static void Serialize(WireCodec& wire, coord::DefragmentQuery& query) {
  wire(query.starts);
}
static void Serialize(WireCodec& wire, coord::HashKv& hash) {
  wire(hash.hash, hash.compact_revision, hash.hash_revision);
}
static void Serialize(WireCodec& wire, coord::LeaseQuery& query) {
  wire(query.id, query.with_keys);
}
static void Serialize(WireCodec& wire, coord::LeaseInfo& lease) {
  wire(lease.id, lease.granted_ttl, lease.remaining_ttl, lease.keys);
}
static void Serialize(WireCodec& wire, coord::Contents& contents) {
  wire.decoding() ? coord::DecodeFields(wire.in(), &contents) : coord::EncodeFields(contents, wire.out());
}
static void Serialize(WireCodec& wire, coord::StatusInfo& status) {
  wire(status.size_bytes, status.alarms, status.problems, status.quota_bytes, status.contents);
}
static void Serialize(WireCodec& wire, coord::AuthState& auth) {
  wire(auth.enabled, auth.revision);
}
static void Serialize(WireCodec& wire, coord::UserQuery& query) {
  wire(query.name);
}
static void Serialize(WireCodec& wire, coord::UserRecord& user) {
  wire(user.password_hash, user.no_password, user.roles);
}
static void Serialize(WireCodec& wire, coord::RoleQuery& query) {
  wire(query.name);
}
static void Serialize(WireCodec& wire, coord::NamesQuery& query) {
  wire(query.type);
}
static void Serialize(WireCodec& wire, coord::PasswordQuery& query) {
  wire(query.user);
}
static void Serialize(WireCodec& wire, coord::PasswordInfo& info) {
  wire(info.auth_revision, info.user);
}
static void Serialize(WireCodec& wire, coord::MayReadQuery& query) {
  wire(query.key, query.end);
}
static void Serialize(WireCodec& wire, coord::TokenQuery& query) {
  wire(query.lock, query.token);
}
static void Serialize(WireCodec& wire, coord::TokenInfo& token) {
  wire(token.holds, token.may_write, token.newest_token);
}
static void Serialize(WireCodec& wire, coord::LocksQuery& query) {
  wire(query.lock, query.prefix, query.after, query.locks_max, query.tickets_max, query.incidents);
}
static void Serialize(WireCodec& wire, coord::LockInfo& lock) {
  wire(lock.name, lock.newest_token, lock.holder_count, lock.waiter_count, lock.holders, lock.waiters, lock.guards);
}
static void Serialize(WireCodec& wire, coord::LockIncident& incident) {
  wire(incident.kind, incident.lock, incident.description, incident.actor, incident.reason, incident.user,
       incident.wall_time_ns);
}
static void Serialize(WireCodec& wire, coord::LockList& list) {
  wire(list.locks, list.more, list.incidents);
}
// A cursor ends the message. Version 0.9.0 never sees one, because it needs kPartitionsLevel.
static void Serialize(WireCodec& wire, coord::AwaitTicket& query) {
  wire(query.lock, query.ticket, query.notify_on_grant);
  if (wire.decoding() && !wire.in()->AtEnd()) query.cursor.emplace();
  if (query.cursor) wire(query.cursor->newest_token, query.cursor->stop_from);
}
static void Serialize(WireCodec& wire, coord::CancelAwaitTicket& query) {
  wire(query.ticket, query.listener);
}

// A query's tag is its position in QueryKinds, except that the released format skips one number.
void Serialize(WireCodec& wire, coord::Query& query) {
  constexpr std::size_t kUnusedTag = 18;
  std::size_t tag = query.index() < kUnusedTag ? query.index() : query.index() + 1;
  wire(tag);
  wire.Require(tag != kUnusedTag);
  SerializeAlternative(wire, tag < kUnusedTag ? tag : tag - 1, query);
}

void Serialize(WireCodec& wire, coord::Answer& answer) {
  wire(answer.revision);
  SerializeAlternative(wire, answer.body.index(), answer.body);
  Serialize(wire, answer.times);
}

namespace {

template <class Query>
struct AnswerTypeOf;
template <class Body>
using TypeTag = std::type_identity<Body>;
// clang-format off
template <> struct AnswerTypeOf<coord::RangeQuery> : TypeTag<coord::RangeAnswer> {};
template <> struct AnswerTypeOf<coord::TxnQuery> : TypeTag<coord::TxnResponse> {};
template <> struct AnswerTypeOf<coord::SizeQuery> : TypeTag<std::uint64_t> {};
template <> struct AnswerTypeOf<coord::HashQuery> : TypeTag<coord::HashKv> {};
template <> struct AnswerTypeOf<coord::LeaseQuery> : TypeTag<std::optional<coord::LeaseInfo>> {};
template <> struct AnswerTypeOf<coord::LeasesQuery> : TypeTag<coord::LeaseIds> {};
template <> struct AnswerTypeOf<coord::MembersQuery> : TypeTag<std::vector<coord::MemberInfo>> {};
template <> struct AnswerTypeOf<coord::StatusQuery> : TypeTag<coord::StatusInfo> {};
template <> struct AnswerTypeOf<coord::AuthQuery> : TypeTag<coord::AuthState> {};
template <> struct AnswerTypeOf<coord::UserQuery> : TypeTag<coord::UserRecord> {};
template <> struct AnswerTypeOf<coord::RoleQuery> : TypeTag<coord::RoleRecord> {};
template <> struct AnswerTypeOf<coord::NamesQuery> : TypeTag<coord::Names> {};
template <> struct AnswerTypeOf<coord::PasswordQuery> : TypeTag<coord::PasswordInfo> {};
template <> struct AnswerTypeOf<coord::MayReadQuery> : TypeTag<std::monostate> {};
template <> struct AnswerTypeOf<coord::TokenQuery> : TypeTag<coord::TokenInfo> {};
template <> struct AnswerTypeOf<coord::LocksQuery> : TypeTag<coord::LockList> {};
template <> struct AnswerTypeOf<coord::AwaitTicket> : TypeTag<coord::TicketState> {};
template <> struct AnswerTypeOf<coord::CancelAwaitTicket> : TypeTag<std::monostate> {};
template <> struct AnswerTypeOf<coord::PartQuery> : TypeTag<coord::PartReply> {};
template <> struct AnswerTypeOf<coord::RemovalQuery> : TypeTag<std::uint64_t> {};
template <> struct AnswerTypeOf<coord::DefragmentQuery> : TypeTag<std::uint64_t> {};
// clang-format on

template <class... Each>
constexpr auto EmptyAnswerFactories(TypeTag<std::variant<Each...>>) {
  return std::array{+[] { return coord::AnswerBody(std::in_place_type<typename AnswerTypeOf<Each>::type>); }...};
}

}  // namespace

coord::Answer EmptyAnswerFor(std::size_t query_index) {
  static constexpr auto kFactories = EmptyAnswerFactories(TypeTag<coord::QueryKinds>());
  return {0, kFactories.at(query_index)()};
}

}  // namespace quorate::spaces::forwarding
