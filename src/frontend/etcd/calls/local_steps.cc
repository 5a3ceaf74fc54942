#include "frontend/etcd/calls/local_steps.h"

namespace quorate::frontend::etcd {

void LocalSteps::Begin(std::string_view path, LocalCall::Events events) {
  call_ = std::make_unique<LocalCall>(executor_, open_, caller_, path, std::move(events));
}

void LocalSteps::Watch(const std::string& key, const std::string& end, Revision revision,
                       std::function<void(const etcdserverpb::WatchResponse&)> on_reply,
                       std::function<void(const Status&)> on_end) {
  Begin("/etcdserverpb.Watch/Watch",
        {.on_message =
             [on_reply = std::move(on_reply)](const std::string& message) {
               etcdserverpb::WatchResponse reply;
               if (reply.ParseFromString(message)) on_reply(reply);
             },
         .on_end = [on_end = std::move(on_end)](const Status& status) { on_end(Concealed(status)); }});
  etcdserverpb::WatchRequest request;
  request.mutable_create_request()->set_key(key);
  request.mutable_create_request()->set_range_end(end);
  request.mutable_create_request()->set_start_revision(revision);
  call_->Ask(request);
}

}  // namespace quorate::frontend::etcd
