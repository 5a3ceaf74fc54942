#include "frontend/etcd/recipes/observe_call.h"

#include <utility>

#include "base/prefix.h"
#include "frontend/etcd/common/errors.h"

namespace quorate::frontend::etcd {
namespace {

Status ClosedEarly() {
  return {StatusCode::kUnknown, "election: observe closed early"};
}

}  // namespace

etcdserverpb::RangeRequest FirstUnder(const std::string& prefix) {
  etcdserverpb::RangeRequest range;
  range.set_key(prefix);
  range.set_range_end(PrefixEnd(prefix));
  range.set_limit(1);
  range.set_sort_target(etcdserverpb::RangeRequest::CREATE);
  range.set_sort_order(etcdserverpb::RangeRequest::ASCEND);
  return range;
}

void ObserveCall::OnMessage(std::string_view message) {
  if (call_ == nullptr || prefix_.has_value()) return;
  v3electionpb::LeaderRequest request;
  if (!request.ParseFromArray(message.data(), static_cast<int>(message.size()))) {
    return End(MalformedRequest(request.GetTypeName()));
  }
  prefix_ = request.name() + "/";
  Look();
}

void ObserveCall::OnHalfClose() {
  if (call_ != nullptr && !prefix_.has_value()) End(MissingRequest());
}

void ObserveCall::OnWritable() {
  if (call_ == nullptr || !untold_.has_value()) return;
  call_->Send(untold_->SerializeAsString());
  untold_.reset();
}

void ObserveCall::Look() {
  steps_.Ask<etcdserverpb::RangeResponse>("/etcdserverpb.KV/Range", FirstUnder(*prefix_),
                                          [this](const Result<etcdserverpb::RangeResponse>& first) {
                                            if (!first.ok()) return End(ClosedEarly());
                                            const Revision revision = first->header().revision();
                                            if (first->kvs().empty()) return WaitForFirst(revision);
                                            Tell(first->header(), first->kvs(0));
                                            Follow(first->kvs(0), revision);
                                          });
}

void ObserveCall::WaitForFirst(Revision revision) {
  steps_.Watch(
      *prefix_, PrefixEnd(*prefix_), revision,
      [this](const etcdserverpb::WatchResponse& reply) {
        if (reply.canceled()) return End(ClosedEarly());
        for (const mvccpb::Event& event : reply.events()) {
          if (event.type() != mvccpb::Event::PUT) continue;
          etcdserverpb::ResponseHeader header = reply.header();
          header.set_revision(event.kv().mod_revision());
          Tell(header, event.kv());
          return Follow(event.kv(), header.revision());
        }
      },
      [this](const Status&) { End(ClosedEarly()); });
}

void ObserveCall::Follow(const mvccpb::KeyValue& leader, Revision revision) {
  steps_.Watch(
      leader.key(), "", revision + 1,
      [this](const etcdserverpb::WatchResponse& reply) {
        if (reply.canceled()) return End(ClosedEarly());
        for (const mvccpb::Event& event : reply.events()) {
          if (event.type() == mvccpb::Event::DELETE) return Look();
          etcdserverpb::ResponseHeader header = reply.header();
          header.set_revision(event.kv().mod_revision());
          Tell(header, event.kv());
        }
      },
      [this](const Status&) { End(ClosedEarly()); });
}

void ObserveCall::Tell(const etcdserverpb::ResponseHeader& header, const mvccpb::KeyValue& leader) {
  if (call_ == nullptr) return;
  v3electionpb::LeaderResponse response;
  *response.mutable_header() = header;
  *response.mutable_kv() = leader;
  if (call_->queued_bytes() > net::kCallQueueCapBytes) {
    untold_ = std::move(response);
  } else {
    untold_.reset();
    call_->Send(response.SerializeAsString());
  }
}

void ObserveCall::End(const Status& status) {
  net::ServerCall* call = std::exchange(call_, nullptr);
  if (call != nullptr) FinishCall(*call, status);
}

}  // namespace quorate::frontend::etcd
