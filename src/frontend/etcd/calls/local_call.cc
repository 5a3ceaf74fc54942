#include "frontend/etcd/calls/local_call.h"

#include <google/protobuf/message_lite.h>

#include "base/reason.h"
#include "frontend/etcd/calls/fence_metadata.h"
#include "frontend/etcd/common/call_auth.h"
#include "frontend/etcd/common/errors.h"

namespace quorate::frontend::etcd {

Caller::Caller(const net::ServerCall& call) : certificate_name_(call.certificate_name()), peer_(call.peer()) {
  const auto keep = [&](std::string_view name) {
    if (std::optional<std::string> value = call.metadata(name)) metadata_.emplace_back(name, *std::move(value));
  };
  keep("token");
  keep("authorization");
  keep(kGatewayMetadata);
  for (const std::string_view name : kFenceMetadata) keep(name);
}

std::optional<std::string> Caller::metadata(std::string_view lower_case_name) const {
  const std::string* value = net::FindHeader(metadata_, lower_case_name);
  return value == nullptr ? std::nullopt : std::optional(*value);
}

LocalCall::LocalCall(env::Executor& executor, const OpenCall& open, std::shared_ptr<const Caller> caller,
                     std::string_view path, Events events)
    : executor_(executor), caller_(std::move(caller)), events_(std::make_shared<const Events>(std::move(events))) {
  handler_ = open(path, *this);
  if (handler_ == nullptr) Finish(NotAvailable("this method does not exist"));
}

LocalCall::~LocalCall() {
  alive_ = nullptr;
  HandlerDone();
}

void LocalCall::HandlerDone() {
  const std::unique_ptr<net::CallHandler> handler = std::move(handler_);
  if (handler != nullptr) handler->OnDone();
}

void LocalCall::Ask(const google::protobuf::MessageLite& request) {
  if (handler_ != nullptr && !end_.has_value()) handler_->OnMessage(request.SerializeAsString());
}

void LocalCall::HalfClose() {
  if (handler_ != nullptr && !end_.has_value()) handler_->OnHalfClose();
}

void LocalCall::Send(std::string message) {
  if (end_.has_value()) return;
  inbox_bytes_ += message.size();
  inbox_.push_back(std::move(message));
  Schedule();
}

void LocalCall::Finish(const Status& status) {
  if (end_.has_value()) return;
  // Most reasons are dropped: this was one step, and those before it may have been executed. The outer call needs
  // these three to name or to count its refusal.
  const Reason reason = status.reason();
  const bool keeps_reason =
      reason == Reason::kFenced || reason == Reason::kRequestTooLarge || reason == Reason::kTooManyRequests;
  end_.emplace(status.code(), status.message(), keeps_reason ? reason : Reason::kNone);
  Schedule();
}

void LocalCall::Schedule() {
  if (std::exchange(scheduled_, true)) return;
  executor_.Post([this, alive = std::weak_ptr<const bool>(alive_)] {
    if (!alive.expired()) Deliver();
  });
}

void LocalCall::Deliver() {
  scheduled_ = false;
  const std::weak_ptr<const bool> alive = alive_;
  const std::shared_ptr<const Events> events = events_;
  const bool was_over_cap = inbox_bytes_ > net::kCallQueueCapBytes;
  while (!inbox_.empty()) {
    const std::string message = std::move(inbox_.front());
    inbox_.pop_front();
    inbox_bytes_ -= message.size();
    events->on_message(message);
    if (alive.expired()) return;
  }
  if (end_.has_value()) {
    const Status status = *end_;
    HandlerDone();
    return events->on_end(status);
  }
  if (was_over_cap && handler_ != nullptr) handler_->OnWritable();
}

}  // namespace quorate::frontend::etcd
