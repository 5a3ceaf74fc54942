#include <quorate/client.h>

#include <utility>

#include "base/prefix.h"
#include "client/library/acquire.h"
#include "client/library/call.h"
#include "client/library/core.h"
#include "client/library/lease.h"

namespace quorate {

Keys Keys::Prefix(std::string prefix) {
  if (prefix.empty()) return All();
  std::string end = PrefixEnd(prefix);
  return Range(std::move(prefix), std::move(end));
}

Keys Keys::Range(std::string first, std::string end) {
  Keys keys(std::move(first));
  keys.end = std::move(end);
  return keys;
}

Keys Keys::From(std::string first) {
  const std::string zero(1, '\0');  // Both the smallest key and etcd's marker for "no upper bound".
  if (first.empty()) first = zero;
  return Range(std::move(first), zero);
}

Keys Keys::All() {
  return From({});
}

Client::Client(const std::string& endpoints, ClientOptions options)
    : core_(std::make_shared<Core>(endpoints, std::move(options))) {
  core_->Run();
}

Client::~Client() {
  core_->Finish();
}

const Error* Client::CannotWait() const {
  static const Error kError{ErrorCode::kFailedPrecondition, "a callback cannot wait for the client: use Start"};
  return core_->on_loop() ? &kError : nullptr;
}

void Client::Start(const quorate::Get& request, Callback<Found> then, CallOptions options) {
  client::SendRequest(*core_, request, std::move(then), std::move(options));
}
void Client::Start(const quorate::Put& request, Callback<Written> then, CallOptions options) {
  client::SendRequest(*core_, request, std::move(then), std::move(options));
}
void Client::Start(const quorate::Delete& request, Callback<Deleted> then, CallOptions options) {
  client::SendRequest(*core_, request, std::move(then), std::move(options));
}
void Client::Start(const Txn& request, Callback<Committed> then, CallOptions options) {
  client::SendRequest(*core_, request, std::move(then), std::move(options));
}
void Client::Start(Compact request, Callback<Done> then, CallOptions options) {
  client::SendRequest(*core_, request, std::move(then), std::move(options));
}
void Client::Start(GrantLease request, Callback<LeaseLife> then, CallOptions options) {
  client::SendRequest(*core_, request, std::move(then), std::move(options));
}
void Client::Start(RenewLease request, Callback<LeaseLife> then, CallOptions options) {
  client::SendRequest(*core_, request, std::move(then), std::move(options));
}
void Client::Start(RevokeLease request, Callback<Done> then, CallOptions options) {
  client::SendRequest(*core_, request, std::move(then), std::move(options));
}
void Client::Start(LookUpLease request, Callback<LeaseLife> then, CallOptions options) {
  client::SendRequest(*core_, request, std::move(then), std::move(options));
}
void Client::Start(KeepLease request, Callback<Lease> then, CallOptions options) {
  client::BeginLease(*core_, request, std::move(then), std::move(options));
}
void Client::Start(Acquire request, Callback<Held> then, CallOptions options) {
  client::BeginAcquire(*core_, std::move(request), std::move(then), std::move(options));
}

}  // namespace quorate
