#include "sim/workloads/zookeeper/client.h"

#include <utility>

#include "base/time_units.h"

namespace quorate::sim::zookeeper {
namespace {

constexpr std::uint64_t kStepDelayMaxNs = 200 * kMillisecond;
constexpr std::size_t kUnansweredMax = 12;

}  // namespace

void Client::Start() {
  BeginSession();
  ScheduleNextStep();
}

void Client::BeginSession() {
  session_ = std::make_unique<SessionChecker>(cluster_.monitor().model());
  password_.clear();
  persistent_watch_ = {.op = Op::kAddWatch, .path = DrawPath(random_), .recursive = random_.Chance(500)};
}

void Client::ScheduleNextStep() {
  cluster_.scheduler().After(random_.Below(kStepDelayMaxNs), kSimulator, [this] {
    if (done()) return;
    if (stopping_ || now() >= silent_until_ns_) DoRandomAction();
    ScheduleNextStep();
  });
}

void Client::DoRandomAction() {
  if (state_ == State::kDisconnected || now() > last_received_ns_ + timeout_ns_ * 2 / 3) return Connect();
  if (state_ != State::kConnected) {
    if (random_.Chance(50)) Connect();  // Two members may then attach the session concurrently.
    return;
  }
  if (stopping_ || random_.Chance(5)) {
    Send({Op::kSync, "/"});
    Send({Op::kCloseSession});
    state_ = State::kClosing;
    return;
  }
  for (auto left = random_.Between(1, 4); left > 0 && session_->unanswered() < kUnansweredMax; --left)
    Send(DrawRequest());
  if (random_.Chance(25)) Connect();
  if (random_.Chance(5)) silent_until_ns_ = now() + random_.Between(timeout_ns_ / 2, timeout_ns_ * 3 / 2);
}

// The choice includes nodes that have not joined the cluster yet or have been removed.
void Client::Connect() {
  Disconnect();
  std::vector<Member*> running;
  for (const auto& member : cluster_.members()) {
    if (member->running() && !member->set_back()) running.push_back(member.get());
  }
  if (running.empty()) return;
  member_ = random_.Pick(running)->id();
  socket_ = frontends_.Connect(cluster_.member(member_),
                               {[this](std::string_view frame) { OnFrame(frame); }, [this] { Disconnect(); }});
  state_ = State::kHandshaking;
  last_received_ns_ = now();
  timeout_ns_ = random_.Between(2'000, 5'000) * kMillisecond;
  write_permille_ = random_.Chance(300) ? 0 : random_.Between(200, 700);
  std::string connect_request;
  JuteWriter out(&connect_request);
  out.Int(0).Long(session_->last_zxid()).Count(timeout_ns_ / kMillisecond);
  out.Long(static_cast<std::int64_t>(session_->id().value)).Buffer(password_).Bool(false);
  session_->OnConnectRequest();
  socket_->Send(connect_request);
}

void Client::Disconnect() {
  if (socket_ == nullptr) return;
  std::exchange(socket_, nullptr)->Close();
  state_ = State::kDisconnected;
  Report(session_->OnDisconnected());
}

Request Client::DrawRequest() {
  const Model& model = cluster_.monitor().model();
  if (random_.Chance(write_permille_)) return DrawWrite(random_, model);
  if (random_.Chance(50)) return {Op::kPing};
  if (random_.Chance(10)) return persistent_watch_;
  Request read = DrawRead(random_, model);
  // A read-only connection sends nothing that needs a leader.
  if (read.op == Op::kSync && write_permille_ == 0) return {Op::kPing};
  return read;
}

void Client::Send(Request request) {
  request.xid = request.op == Op::kPing ? frontend::zookeeper::kPingXid : ++xid_;
  std::string frame;
  JuteWriter(&frame).Int(request.xid).Int(request.op);
  frame += request.op == Op::kSetWatches2 ? session_->watches().EncodeSetWatches(session_->last_zxid())
                                          : EncodeBody(request);
  socket_->Send(frame);
  session_->OnSent(std::move(request));
}

void Client::OnFrame(std::string_view frame) {
  if (cluster_.monitor().violated()) return;
  last_received_ns_ = now();
  if (state_ == State::kHandshaking) return OnConnectResponse(JuteReader(frame));
  ++frames_;
  Report(session_->OnFrame(frame, now()));
  if (state_ != State::kClosing || session_->unanswered() > 0) return;
  Disconnect();
  BeginSession();
  if (stopping_) state_ = State::kDone;
}

void Client::OnConnectResponse(JuteReader in) {
  in.Int();             // Protocol version.
  if (in.Int() == 0) {  // A timeout of zero means that the session has expired.
    Report(session_->OnExpired());
    Disconnect();
    return BeginSession();
  }
  Report(session_->OnConnected(SessionId(static_cast<std::uint64_t>(in.Long())), timeout_ns_));
  password_ = in.String();
  state_ = State::kConnected;
  Send({Op::kSetWatches2});
}

void Client::Report(Verdict verdict) {
  if (!verdict) return;
  cluster_.monitor().Report(verdict->checker, "session " + std::to_string(session_->id().value) + " at member " +
                                                  std::to_string(member_.value) + ": " + verdict->message);
}

}  // namespace quorate::sim::zookeeper
