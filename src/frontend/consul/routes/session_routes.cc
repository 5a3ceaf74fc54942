// Handlers for /v1/session.
#include "base/quantities.h"
#include "base/time_units.h"
#include "frontend/consul/call.h"
#include "frontend/consul/description.h"
#include "frontend/consul/parse.h"
#include "frontend/consul/routes/format.h"

namespace quorate::frontend::consul {
namespace {

constexpr std::uint64_t kDefaultLockDelayNs = 15 * kSecond;
constexpr std::uint64_t kLockDelaySecondsThreshold = 1'000;  // A smaller lock delay is taken to be in seconds.
constexpr std::uint64_t kSessionTtlMaxNs = 86'400 * kSecond;

// "Checks" is the older name of "NodeChecks". If either is present but empty, the session does not depend on
// serfHealth.
void AddDefaults(Value json, Session* session) {
  if (!json["LockDelay"]) session->lock_delay_ns = kDefaultLockDelayNs;
  if (session->lock_delay_ns < kLockDelaySecondsThreshold) session->lock_delay_ns *= kSecond;
  if (!json["NodeChecks"].is_present()) session->node_checks = {kSerfHealth};
  if (json["Checks"].is_present() && session->checks.empty()) session->node_checks.clear();
  if (session->node_checks.empty() || session->checks == Strings{kSerfHealth}) session->checks.clear();
}

Status ValidateTtl(const Session& session, std::uint64_t min_ns) {
  if (session.ttl.empty()) return {};
  const Result<std::int64_t> ttl = ParseGoDuration(session.ttl);
  if (!ttl.ok()) return Error("Session TTL '" + session.ttl + "' invalid: " + ttl.status().message());
  if (*ttl == 0 || (session.ttl_ns >= min_ns && session.ttl_ns <= kSessionTtlMaxNs)) return {};
  return Error("Invalid Session TTL '" + std::to_string(*ttl) + "', must be between [" + FormatGoDuration(min_ns) +
               "=" + FormatGoDuration(kSessionTtlMaxNs) + "]");
}

Status CreateSession(Call& call) {
  Input in(call.request.BodyOrEmptyObject());
  Session session = ParseSession(in.root());
  RETURN_IF_ERROR(FinishRequest(in));
  AddDefaults(in.root(), &session);
  if (session.node.empty()) session.node = call.node();
  RETURN_IF_ERROR(call.Authorize(AccessLevel::kWrite, Resource::kSession, session.node));
  const std::string behaviour = in["Behavior"].Text();
  if (!session.deletes_keys && !behaviour.empty() && behaviour != "release")
    return Error("Invalid Behavior setting '" + behaviour + "'");
  RETURN_IF_ERROR(ValidateTtl(session, call.options().session_ttl_min_ns));
  session.id = NewUuid(call.api.group().random);
  return call.Write({Op(Verb::kSet, session)}, [session](Call& resumed, const Outcome& outcome) {
    TrackSession(session, resumed.description());
    return Call::RespondWithId(session.id)(resumed, outcome);
  });
}

Status ChangeSession(Call& call, Verb verb, Call::OutcomeHandler then) {
  RETURN_IF_ERROR(CheckIdLength("session", call.request.name));
  const Session* session = call.store().Find<Session>(Lower(call.request.name));
  if (session != nullptr) RETURN_IF_ERROR(call.Authorize(AccessLevel::kWrite, Resource::kSession, session->node));
  if (session == nullptr && call.options().acl.enabled) return then(call, {});
  if (session != nullptr) TrackSession(verb == Verb::kRenew ? *session : Session{session->id}, call.description());
  return call.Write({Op(verb, Session{call.request.name})}, std::move(then));
}

Status RespondWithRenewedSession(Call& call, const Outcome& outcome) {
  if (outcome.results.empty()) return Status::NotFound("Session id '" + call.request.name + "' not found");
  Output out;
  WriteJson(out.Array(), Unpack<Session>(outcome.results[0]).value_or(Session()));
  return call.SendJson(out);
}

Status RespondWithSessions(Call& call, const std::string& topic, Store::Range<Session> sessions) {
  if (call.BlockIfUnchanged({topic})) return {};
  if (!call.rights().CanReadAny(Resource::kSession)) return call.SendJson("[]");
  std::vector<const Session*> visible;
  for (const Session& session : sessions) {
    if (call.rights().CanRead(Resource::kSession, session.node)) visible.push_back(&session);
  }
  return call.RenderArray(std::move(visible), [](Output& out, const Session* session) { WriteJson(out, *session); });
}

Status GetSession(Call& call) {
  const std::string id = Lower(call.request.name);
  RETURN_IF_ERROR(CheckIdLength("session", id));
  return RespondWithSessions(call, TopicOf(TopicKind::kSession, id), call.store().All<Session>(id));
}

Status ListSessions(Call& call) {
  const std::string node = Lower(call.request.name);
  return RespondWithSessions(
      call, TopicOf(TopicKind::kSessions),
      node.empty() ? call.store().All<Session>() : call.store().Lookup<Session>(By::kNode, node));
}

}  // namespace

Routes SessionRoutes() {
  const auto destroy = [](Call& call) { return ChangeSession(call, Verb::kDelete, Call::RespondTrue); };
  const auto renew = [](Call& call) { return ChangeSession(call, Verb::kRenew, RespondWithRenewedSession); };
  return {
      {"PUT", "/v1/session/create", CreateSession, Route::kBlindWrite},
      {"PUT", "/v1/session/destroy/", destroy, Route::kBlindWrite, "Missing session"},
      {"PUT", "/v1/session/renew/", renew, Route::kBlindWrite, "Missing session"},
      {"GET", "/v1/session/info/", GetSession, 0, "Missing session"},
      {"GET", "/v1/session/node/", ListSessions, 0, "Missing node name"},
      {"GET", "/v1/session/list", ListSessions},
  };
}

}  // namespace quorate::frontend::consul
