#include "frontend/etcd/auth/auth_gate.h"

#include <deque>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "frontend/etcd/calls/unary_call.h"
#include "frontend/etcd/common/errors.h"
#include "requests/request.h"

namespace quorate::frontend::etcd {
namespace {

constexpr std::size_t kHeldBytesMax = 2 << 20;  // of a call that waits: as much as one message may have

// A stream's requests are judged one by one.
coord::Privilege RightOf(Rule rule) {
  if (rule == Rule::kAnyone) return coord::Privilege::kNameOnly;
  if (rule == Rule::kStream) return coord::Privilege::kNone;
  return rule == Rule::kUser || rule == Rule::kKeys ? coord::Privilege::kUser : coord::Privilege::kAdmin;
}

coord::Privilege StrictRightOf(Rule rule) {
  if (rule == Rule::kAnyone) return coord::Privilege::kNameOnly;
  return rule == Rule::kAdmin ? coord::Privilege::kStrictAdmin : coord::Privilege::kStrictUser;
}

// A call until it is admitted: what the client says meanwhile is held back.
struct Admission {
  Admission(std::shared_ptr<CallAuth> who_in, AuthGate::Open open_in, net::ServerCall& call_in)
      : who(std::move(who_in)), open(std::move(open_in)), call(&call_in) {}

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

  const std::shared_ptr<CallAuth> who;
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

std::unique_ptr<net::CallHandler> AuthGate::Pass(Rule rule, bool auth_enabled, net::ServerCall& call, Open open) {
  std::shared_ptr<CallAuth> who;
  if (rule != Rule::kAnyone || auth_enabled) who = Identify(call);
  if (who == nullptr && (!(auth_enabled || wiring_.options.auth.required) || rule == Rule::kAnyone)) {
    return open(call, rule == Rule::kStream ? std::make_shared<CallAuth>() : nullptr);
  }
  if (who == nullptr) who = std::make_shared<CallAuth>();
  coord::RequestContext context;
  context.deadline_ns = call.deadline_ns();
  context.who = who->GetCredential();
  auto admission = std::make_shared<Admission>(rule == Rule::kAnyone ? nullptr : std::move(who), std::move(open), call);
  const coord::Privilege right =
      NeedsEnabledUsers(wiring_.options.auth, context.who) ? StrictRightOf(rule) : RightOf(rule);
  const requests::Request* const described = call.request();
  const bool is_write = described != nullptr && described->active() && described->Has(requests::kWrite);
  const requests::Client* const writer = is_write ? &described->client() : nullptr;
  if (is_write) pending_writes_->Add(writer, admission);
  wiring_.backend.Admit(context, right, [admission, rule, writer, writes = pending_writes_](coord::AuthResult result) {
    requests::Request* const request = admission->call == nullptr ? nullptr : admission->call->request();
    if (request != nullptr) request->caller = std::move(result.user);
    admission->verdict = rule == Rule::kAnyone ? Status() : result.status;
    if (writer != nullptr) {
      writes->Resume(writer);
    } else {
      admission->Answer(*admission->verdict);
    }
  });
  if (admission->handler != nullptr) return std::move(admission->handler);
  return std::make_unique<WaitingHandler>(std::move(admission));
}

// A token decides, good or not; without one, the certificate.
std::shared_ptr<CallAuth> AuthGate::Identify(const net::ServerCall& call) const {
  constexpr std::string_view kBearer = "Bearer ";
  std::optional<std::string> token = call.metadata("token");
  if (!token) token = call.metadata("authorization");
  if (token && token->starts_with(kBearer)) token->erase(0, kBearer.size());
  if (token) return std::make_shared<CallAuth>(tokens_, *std::move(token));
  const AuthOptions& options = wiring_.options.auth;
  if (!options.certificate_names || (options.required && call.metadata(kForwardedMetadata))) return nullptr;
  coord::Credential user = CredentialOfCertificate(options, call.certificate_name(), wiring_.options.space_name);
  if (!std::holds_alternative<coord::UserCredential>(user)) return nullptr;
  return std::make_shared<CallAuth>(std::move(user));
}

}  // namespace quorate::frontend::etcd
