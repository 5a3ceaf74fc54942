#include "frontend/etcd/auth/auth_gate.h"

#include <deque>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/sha256.h"
#include "env/posix/text_file.h"
#include "frontend/etcd/calls/unary_call.h"
#include "frontend/etcd/common/errors.h"
#include "requests/request.h"

namespace quorate::frontend::etcd {
namespace {

constexpr std::size_t kHeldBytesMax = 2 << 20;  // of a call that waits: as much as one message may have

std::optional<std::string> TokenOfCall(const net::ServerCall& call) {
  constexpr std::string_view kBearer = "Bearer ";
  std::optional<std::string> token = call.metadata("token");
  if (!token) token = call.metadata("authorization");
  if (token && token->starts_with(kBearer)) token->erase(0, kBearer.size());
  return token;
}

// A call until it is admitted: what the client says meanwhile is held back.
struct Admission {
  Admission(AuthGate::Open open_in, net::ServerCall& call_in) : open(std::move(open_in)), call(&call_in) {}

  void Answer(const Status& may) {
    if (call == nullptr || handler != nullptr) return;
    handler = may.ok() ? open(*call, who) : std::make_unique<RefusingHandler>(may, *call);
    if (may.ok()) {
      for (const std::string& message : std::exchange(held, {})) handler->OnMessage(message);
      if (half_closed) handler->OnHalfClose();
    } else if (!held.empty()) {  // not before the client has said something: some take an early end for a broken stream
      handler->OnMessage(held.front());
    } else if (half_closed) {
      handler->OnHalfClose();
    }
  }

  std::shared_ptr<CallAuth> who;
  const AuthGate::Open open;
  net::ServerCall* call;  // null once it is over
  std::unique_ptr<net::CallHandler> handler;
  std::vector<std::string> held;
  std::size_t held_bytes = 0;
  bool half_closed = false;
  std::optional<Status> verdict;
};

// Is the call's own handler from its admission on.
class WaitingHandler final : public net::CallHandler {
 public:
  explicit WaitingHandler(std::shared_ptr<Admission> state) : state_(std::move(state)) {}
  ~WaitingHandler() override { state_->call = nullptr; }

  void OnMessage(std::string_view message) override {
    if (state_->handler != nullptr) return state_->handler->OnMessage(message);
    if (state_->call == nullptr) return;
    state_->held_bytes += message.size();
    if (state_->held_bytes > kHeldBytesMax && !state_->held.empty()) return state_->Answer(TooManyRequests());
    state_->held.emplace_back(message);
  }
  void OnHalfClose() override {
    state_->half_closed = true;
    if (state_->handler != nullptr) state_->handler->OnHalfClose();
  }
  void OnWritable() override {
    if (state_->handler != nullptr) state_->handler->OnWritable();
  }
  void OnDone() override {
    state_->call = nullptr;
    if (state_->handler != nullptr) state_->handler->OnDone();
  }

 private:
  const std::shared_ptr<Admission> state_;
};

}  // namespace

// Holds the writes of each connection until they are authorized, so that they go on in order. A token that this member
// has not applied yet makes one write wait for a read barrier, but perhaps not the next one.
class AuthGate::PendingWrites {
 public:
  void Add(const requests::Client* client, std::shared_ptr<Admission> write) {
    by_client_[client].push_back(std::move(write));
  }

  void Resume(const requests::Client* client) {
    for (auto found = by_client_.find(client); found != by_client_.end(); found = by_client_.find(client)) {
      const std::shared_ptr<Admission> first = found->second.front();
      if (!first->verdict && first->call != nullptr) return;
      found->second.pop_front();
      if (found->second.empty()) by_client_.erase(found);
      if (first->verdict) first->Answer(*first->verdict);
    }
  }

 private:
  std::map<const requests::Client*, std::deque<std::shared_ptr<Admission>>> by_client_;
};

AuthGate::AuthGate(const Wiring& wiring, TokenProvider& tokens)
    : wiring_(wiring), tokens_(tokens), pending_writes_(std::make_shared<PendingWrites>()) {}

std::unique_ptr<net::CallHandler> AuthGate::Pass(Rule rule, bool is_backup, bool auth_enabled, net::ServerCall& call,
                                                 Open open) {
  SpaceProtection protection = wiring_.options.auth.CurrentProtection();
  if (is_backup && protection.guards_administration && HasBackupSecret(call)) protection.guards_administration = false;
  const AccessRules rules = RulesFor(rule, protection);
  std::shared_ptr<CallAuth> who;
  if (rule != Rule::kAnyone || auth_enabled) who = Identify(call, rules);
  if (who == nullptr && (!(auth_enabled || rules.is_strict()) || rule == Rule::kAnyone)) {
    return open(call, rule == Rule::kStream ? std::make_shared<CallAuth>() : nullptr);
  }

  auto admission = std::make_shared<Admission>(std::move(open), call);
  const requests::Request* const described = call.request();
  const bool is_write = described != nullptr && described->active() && described->Has(requests::kWrite);
  const requests::Client* const writer = is_write ? &described->client() : nullptr;
  if (is_write) pending_writes_->Add(writer, admission);
  const auto on_verdict = [admission, rule, writer, writes = pending_writes_](coord::AuthResult result,
                                                                              std::shared_ptr<CallAuth> caller) {
    requests::Request* const request = admission->call == nullptr ? nullptr : admission->call->request();
    if (request != nullptr) request->caller = std::move(result.user);
    if (rule != Rule::kAnyone) admission->who = std::move(caller);
    admission->verdict = rule == Rule::kAnyone ? Status() : result.status;
    if (writer != nullptr) {
      writes->Resume(writer);
    } else {
      admission->Answer(*admission->verdict);
    }
  };
  const bool admits_backup_role = is_backup && auth_enabled && wiring_.options.space == coord::kSystemGroup;
  Authorize(call, rule, protection, admits_backup_role, std::move(who), on_verdict);
  if (admission->handler != nullptr) return std::move(admission->handler);
  return std::make_unique<WaitingHandler>(std::move(admission));
}

void AuthGate::CheckAdministration(const net::ServerCall& call, std::function<void(const Status&)> done) {
  const SpaceProtection protection = wiring_.options.auth.CurrentProtection();
  // With users, the permissions for the request itself decide.
  if (!protection.guards_administration || wiring_.backend.cluster().auth_enabled) {
    done(Status::Ok());
    return;
  }
  Authorize(call, Rule::kAdmin, protection, /*admits_backup_role=*/false,
            Identify(call, RulesFor(Rule::kAdmin, protection)),
            [done = std::move(done)](const coord::AuthResult& result, const auto&) { done(result.status); });
}

void AuthGate::Authorize(const net::ServerCall& call, Rule rule, SpaceProtection protection, bool admits_backup_role,
                         std::shared_ptr<CallAuth> who, Verdict done) {
  if (who == nullptr) who = std::make_shared<CallAuth>();
  const AccessRules rules = RulesFor(rule, protection);
  const coord::RequestContext context{.deadline_ns = call.deadline_ns(), .who = who->GetCredential()};
  const bool needs_name = protection.admission == coord::SpaceAdmission::kOwnCa && !call.metadata(kForwardedMetadata);
  const coord::Privilege privilege = admits_backup_role
                                         ? coord::Privilege::kBackup
                                         : rules.PrivilegeOf(context.who, needs_name ? call.certificate_name() : "");

  std::optional<LoginOfDefault> fallback;
  if (const std::optional<std::string> token = rules.AdmitsRootOfDefault() ? TokenOfCall(call) : std::nullopt)
    fallback = FindLoginOfDefault(wiring_.options.auth.default_backend, tokens_, *token);
  AdmitOrAskDefault(
      wiring_.backend, context, privilege, std::move(fallback),
      [rules, who = std::move(who), done = std::move(done)](coord::AuthResult result, bool is_root_of_default) {
        result.status = rules.Explain(result);
        done(std::move(result), is_root_of_default ? std::make_shared<CallAuth>(RootCredential()) : who);
      });
}

AccessRules AuthGate::RulesFor(Rule rule, SpaceProtection protection) const {
  return {wiring_.options.auth, protection, wiring_.options.space_name, rule};
}

// The file is read each time, because Kubernetes replaces it in a running pod.
bool AuthGate::HasBackupSecret(const net::ServerCall& call) const {
  const std::optional<std::string> presented = call.metadata(kBackupSecretMetadata);
  if (!presented || wiring_.options.auth.backup_secret_file.empty()) return false;
  const Result<std::string> secret = env::ReadTokenFile(wiring_.options.auth.backup_secret_file);
  return secret.ok() && Sha256::Of(*secret) == Sha256::Of(*presented);  // The time of the comparison reveals nothing.
}

std::shared_ptr<CallAuth> AuthGate::Identify(const net::ServerCall& call) const {
  return Identify(call, RulesFor(Rule::kKeys, wiring_.options.auth.CurrentProtection()));
}

// A token decides, good or not; without one, the certificate.
std::shared_ptr<CallAuth> AuthGate::Identify(const net::ServerCall& call, const AccessRules& rules) const {
  if (std::optional<std::string> token = TokenOfCall(call))
    return std::make_shared<CallAuth>(tokens_, *std::move(token));
  if (rules.is_strict() ? call.metadata(kForwardedMetadata).has_value() : !wiring_.options.auth.certificate_names)
    return nullptr;
  coord::Credential user = rules.CredentialOf(call.certificate_name(), call.metadata(kGatewayMetadata).has_value());
  if (!std::holds_alternative<coord::UserCredential>(user)) return nullptr;
  return std::make_shared<CallAuth>(std::move(user));
}

}  // namespace quorate::frontend::etcd
