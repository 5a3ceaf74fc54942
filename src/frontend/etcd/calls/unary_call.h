// UnaryHandler and Reply: a call with one request and one answer, whose client may vanish before the answer is ready.
//
// The handler parses nothing: it hands the message to the method and a Reply that the method keeps until its answer is
// ready. Once the call is over the Reply knows, and what is sent through it goes nowhere. Thread rule: the reactor's
// thread.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/result.h"
#include "coord/backend.h"
#include "frontend/etcd/common/call_auth.h"
#include "frontend/etcd/common/errors.h"
#include "frontend/etcd/common/wiring.h"
#include "net/http/grpc_server.h"
#include "requests/request.h"

namespace google::protobuf {
class MessageLite;
}

namespace quorate::frontend::etcd {

inline constexpr std::string_view kStalenessMetadata = "quorate-max-staleness";
inline constexpr std::string_view kReasonMetadata = "quorate-reason";  // See coord::Origin::reason.

class Reply {
 public:
  explicit Reply(net::ServerCall& call, std::shared_ptr<CallAuth> who = nullptr)
      : state_(std::make_shared<State>(State{&call, std::move(who)})) {}

  // False once the call is answered, cancelled, past its deadline, or its connection is lost.
  bool live() const { return state_->call != nullptr; }
  void Send(const google::protobuf::MessageLite& message) const;  // the answer, with status ok
  void SendEncoded(std::string message) const;
  void SendPieces(std::vector<std::string> pieces) const;          // of an encoded message
  const net::ServerCall& call() const { return *state_->call; }    // REQUIRES live()
  void SendPart(std::string part, std::size_t bytes_after) const;  // See net::ServerCall. The last part ends the call.
  // Runs `resume` once the client has read most of what was sent, or never if the call ends first.
  void WhenWritable(std::function<void()> resume) const;
  void Fail(const Status& status) const;
  requests::Request* request() const { return live() ? state_->call->request() : nullptr; }
  void AddWork(const WorkTimes& times) const {
    if (requests::Request* described = request()) described->AddWork(times);
  }
  coord::RequestContext context() const;  // REQUIRES live()
  coord::Origin origin() const;           // REQUIRES live()
  // Adds the call's fencing tokens and origin. If a token is malformed, fails the call and returns false.
  bool FillEnvelope(coord::Command* command) const;
  // If the request or the listener bounds the age of a serializable read, puts that bound into context() and clears
  // `serializable`, so that the read passes a bounded barrier. Fails the call and returns false if the request's bound
  // is malformed. REQUIRES live()
  bool BoundStaleness(std::uint64_t listener_bound_ns, bool* serializable) const;
  std::string certificate_name() const { return state_->call->certificate_name(); }  // REQUIRES live()
  // Of the call, see net::ServerCall; nothing happens once it is over.
  template <class Start>
  void WhenRoom(net::AnswerSize size, Start&& start) const {
    if (!live()) return;
    if (state_->call->HasRoom(size)) return start();
    state_->call->WhenRoom(size, std::forward<Start>(start));
  }
  void Reserve(std::size_t bytes) const {
    if (live() && bytes != 0) state_->call->Reserve(bytes);
  }

  // Returns a token that expires when the call is over, which another thread may check. REQUIRES live()
  std::weak_ptr<const void> OpenToken() const {
    if (state_->open_token == nullptr) state_->open_token = std::make_shared<bool>();
    return state_->open_token;
  }

  // From the handler only: the call is over.
  void Abandon() const {
    state_->call = nullptr;
    state_->on_writable = nullptr;
    state_->open_token = nullptr;
  }
  void OnWritable() const {
    if (state_->on_writable) std::exchange(state_->on_writable, nullptr)();
  }

 private:
  struct State {
    net::ServerCall* call;
    std::shared_ptr<CallAuth> who;  // null: nobody
    std::uint64_t max_staleness_ns = 0;
    std::function<void()> on_writable = nullptr;
    std::shared_ptr<const void> open_token = nullptr;
  };
  std::shared_ptr<State> state_;
};

struct Services;  // services.h
using UnaryMethod = void (*)(Services& services, std::string_view message, const Reply& reply);

class UnaryHandler final : public net::CallHandler {
 public:
  UnaryHandler(Services& services, UnaryMethod method, net::ServerCall& call, std::shared_ptr<CallAuth> who)
      : services_(services), method_(method), reply_(call, std::move(who)) {}
  ~UnaryHandler() override { reply_.Abandon(); }

  void OnMessage(std::string_view message) override;
  void OnHalfClose() override;
  void OnWritable() override { reply_.OnWritable(); }
  void OnDone() override { reply_.Abandon(); }

 private:
  Services& services_;
  UnaryMethod method_;
  Reply reply_;
  bool received_ = false;
};

// Answers every call with one status: as soon as the client has said something, or Soon().
class RefusingHandler final : public net::CallHandler {
 public:
  RefusingHandler(Status status, net::ServerCall& call) : status_(std::move(status)), reply_(call) {}
  void OnMessage(std::string_view) override { reply_.Fail(status_); }
  void OnHalfClose() override { reply_.Fail(status_); }
  void OnDone() override { reply_.Abandon(); }
  // For a stream, whose client may listen before it speaks.
  void Soon(env::Executor& executor) const {
    executor.Post([reply = reply_, status = status_] { reply.Fail(status); });
  }

 private:
  Status status_;
  Reply reply_;
};

// Parses `message`, or fails the call and gives false.
bool ParseRequest(std::string_view message, google::protobuf::MessageLite* request, const Reply& reply);

// Calls `answer` once this member's state may be read (at once if `serializable`, else behind a read barrier) and the
// client has taken enough of former answers. Not called if the barrier fails or the client has gone.
template <class Answer>
void WhenReadable(coord::Backend& backend, bool serializable, net::AnswerSize size, const Reply& reply, Answer answer) {
  if (serializable) return reply.WhenRoom(size, std::move(answer));
  backend.ReadBarrier(reply.context(), [reply, size, answer = std::move(answer)](const Status& status) mutable {
    if (!reply.live()) return;
    if (!status.ok()) return reply.Fail(status);
    reply.WhenRoom(size, std::move(answer));
  });
}

// Reads by a query whose answer's body is `Body`, and calls `answer` with it and the revision. From inside the call
// when it is in memory.
template <class Body, class Answer>
void ReadThen(coord::Backend& backend, coord::Query&& query, const Reply& reply, Answer answer) {
  if (!reply.live()) return;
  backend.Read(reply.context(), std::move(query),
               [reply, answer = std::move(answer)](Result<coord::Answer> read) mutable {
                 if (!reply.live()) return;
                 if (!read.ok()) return reply.Fail(read.status());
                 answer(std::get<Body>(std::move(read->body)), read->revision);
               });
}

// Proposes `body` and calls `answer` with the outcome once it was executed; fails the call if it was refused, by a
// bound or by the state machine.
template <class Answer>
void ProposeThen(coord::Backend& backend, coord::CommandBody&& body, const Reply& reply, Answer answer) {
  coord::Command command{.envelope = {}, .body = std::move(body)};
  if (!reply.FillEnvelope(&command)) return;
  backend.Propose(reply.context(), std::move(command),
                  [reply, answer = std::move(answer)](Result<coord::CommandOutcome> outcome) {
                    if (!reply.live()) return;
                    if (!outcome.ok()) return reply.Fail(outcome.status());
                    reply.AddWork(outcome->times);
                    if (!outcome->status.ok()) return reply.Fail(outcome->status);
                    answer(*std::move(outcome));
                  });
}

}  // namespace quorate::frontend::etcd
