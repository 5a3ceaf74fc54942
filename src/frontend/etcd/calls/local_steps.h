// LocalSteps: calls of this server's own methods one after another, each begun with what the one before gave.
//
// A member of what takes the steps, and destroyed with it: then nothing more is delivered. Thread rule: the reactor's
// thread. A new step ends the one before it.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "base/ids.h"
#include "base/result.h"
#include "env/executor.h"
#include "etcd/rpc.pb.h"
#include "frontend/etcd/calls/local_call.h"

namespace quorate::frontend::etcd {

class LocalSteps {
 public:
  LocalSteps(env::Executor& executor, const OpenCall& open, std::shared_ptr<const Caller> caller)
      : executor_(executor), open_(open), caller_(std::move(caller)) {}

  // One request, one answer of type Answer. `then` may begin another step, or destroy this.
  template <class Answer, class Then>
  void Ask(std::string_view path, const google::protobuf::MessageLite& request, Then then) {
    auto answer = std::make_shared<Answer>();
    Begin(path, {.on_message = [answer](const std::string& message) { answer->ParseFromString(message); },
                 .on_end =
                     [answer, then = std::move(then)](const Status& status) {
                       then(status.ok() ? Result<Answer>(std::move(*answer)) : Result<Answer>(Concealed(status)));
                     }});
    call_->Ask(request);
  }

  // A watch of [key, end) from `revision` on; `end` empty: of one key. Each reply goes to `on_reply`.
  void Watch(const std::string& key, const std::string& end, Revision revision,
             std::function<void(const etcdserverpb::WatchResponse& reply)> on_reply,
             std::function<void(const Status& status)> on_end);

 private:
  // A status of the lock and election services is UNKNOWN, whatever it was inside: etcd's are a client's errors.
  static Status Concealed(const Status& status) { return {StatusCode::kUnknown, status.message(), status.reason()}; }
  void Begin(std::string_view path, LocalCall::Events events);

  env::Executor& executor_;
  const OpenCall& open_;
  const std::shared_ptr<const Caller> caller_;
  std::unique_ptr<LocalCall> call_;
};

}  // namespace quorate::frontend::etcd
