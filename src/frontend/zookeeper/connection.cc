#include "frontend/zookeeper/connection.h"

#include <algorithm>
#include <array>
#include <utility>

#include "base/bug.h"
#include "base/limits/sliced_task.h"
#include "base/time_units.h"
#include "coord/errors.h"
#include "coord/znode/acls.h"
#include "frontend/zookeeper/reads.h"
#include "frontend/zookeeper/service.h"
#include "frontend/zookeeper/writes.h"

namespace quorate::frontend::zookeeper {
namespace {

constexpr std::size_t kOutputFullBytes = 256 << 10;  // No request is taken while this much output is unsent.
constexpr std::size_t kUnreadEventBytesMax = 64 << 20;
constexpr std::size_t kUnsharedOutputBytesMax = 2 << 10;  // Beyond it, notifications are shared with other watchers.
constexpr std::size_t kRetainedBufferBytes = 512;
constexpr std::size_t kQueuedMax = 1'024;
constexpr std::size_t kQueuedReadsMax = 64;           // Reads between writes are answered even if the output is full.
constexpr std::uint64_t kRequestOverheadBytes = 512;  // Counted in addition to a request's body.
constexpr std::uint64_t kUnattachedTimeoutNs = 10 * kSecond;  // Limits a handshake, and draining after Close.
constexpr std::size_t kReplyCodeOffset = 16;                  // After the length, xid and zxid.
constexpr std::int32_t kSyncConnected = 3;
constexpr std::size_t kSpareOutputBytesMax = 4 << 20;
// The four-letter words whose responses grow with the number of connections, watches or ephemerals.
constexpr std::array<std::string_view, 5> kListingWords = {"cons", "dump", "stat", "wchc", "wchp"};

void AppendNotification(const coord::ZnodeEvent& event, std::string* output) {
  JuteWriter out(output);
  const std::size_t frame = out.ReserveInt();
  out.Int(kEventXid).Long(event.zxid).Int(Code::kOk);
  out.Int(static_cast<std::int32_t>(event.type)).Int(kSyncConnected).Buffer(event.path);
  out.PatchLength(frame);
}

void ClearAndShrink(std::string* buffer) {
  buffer->clear();
  if (buffer->capacity() > kRetainedBufferBytes) buffer->shrink_to_fit();
}

}  // namespace

Connection::Connection(Service& service, ConnectionId id, std::string peer, std::string address,
                       std::function<void()> wake)
    : service_(service),
      id_(id),
      peer_(std::move(peer)),
      address_(std::move(address)),
      wake_(std::move(wake)),
      client_(service.context_.gate, peer_, [this] { Drop(); }),
      last_activity_ns_(service.context_.clock.MonotonicNs()),
      identity_(service.options_) {
  identity_.Add({"ip", address_});
  traffic_.opened_ns = last_activity_ns_;
}

// ---- Requests

void Connection::Receive(std::string_view bytes) {
  if (closed() || (bytes.empty() && !stalled_)) return;
  service_.traffic_.bytes_received += bytes.size();
  if (has_backlog_ && !bytes.empty()) OnBytesBehindBacklog(bytes.size());
  if (input_.empty()) {
    input_ = bytes.substr(ProcessFrames(bytes));
  } else {
    const std::size_t consumed = ProcessFrames(input_.append(bytes));
    input_.erase(0, consumed);
    scanned_bytes_ -= std::min(scanned_bytes_, consumed);
  }
  if (has_backlog_) AnswerPingsBehindBacklog();
  if (input_.empty() || closed()) ClearAndShrink(&input_);
  UpdateBufferAccounting();
  service_.EnforceMemoryLimits();
}

// Processes complete frames, and returns the number of bytes consumed.
std::size_t Connection::ProcessFrames(std::string_view bytes) {
  std::string_view rest = bytes;
  stalled_ = false;
  while (rest.size() >= kLengthBytes && !closed()) {
    const auto length = static_cast<std::uint32_t>(JuteReader(rest).Int());
    if (length > service_.options_.request_bytes_max) {
      stalled_ = !HandleFourLetterWord(rest);
      break;
    }
    if (rest.size() < kLengthBytes + length) break;
    stalled_ = !HandleFrame(rest.substr(kLengthBytes, length));
    if (stalled_) break;
    barrier_passed_ = false;
    rest.remove_prefix(kLengthBytes + length);
    ++traffic_.received;
    ++service_.traffic_.received;
  }
  has_backlog_ = has_backlog_ && stalled_;
  return bytes.size() - rest.size();
}

bool Connection::HandleFourLetterWord(std::string_view input) {
  const auto& handler = service_.hooks_.handle_four_letter_word;
  const bool accepts_word = state_ == State::kNew && handler;
  const bool is_listing = std::ranges::count(kListingWords, input.substr(0, kLengthBytes)) > 0;
  if (accepts_word && is_listing && (awaits_turn_ || !service_.read_scheduler_.CanBuildResponse()))
    return WaitForTurn();
  const std::optional<std::string> answer = accepts_word ? handler(input) : std::nullopt;
  if (answer) {
    output_ += *answer;
    const Description word = Describe(Op::kError, {});
    word->operation = "four-letter word";
    word->log_details().target = input.substr(0, kLengthBytes);
    Account(*word, Code::kOk, answer->size());
  }
  if (answer && is_listing) service_.read_scheduler_.OnResponseBuilt(answer->size());
  if (state_ != State::kNew) CountRefusal(Limit::kRequestSize, peer_);  // A new client may speak another protocol.
  Close(answer ? "" : "it sent an invalid ZooKeeper packet, or one larger than jute.maxbuffer");
  return true;
}

bool Connection::HandleFrame(std::string_view frame) {
  if (state_ == State::kWaiting || awaits_turn_ || IsOutputFull()) return false;
  // Even a ping waits, because its reply would show the zxid of a command whose events have not all been sent.
  if (service_.context_.feed.is_applying_long_command()) {
    service_.WakeAfterLongCommand(id_);
    return false;
  }
  const std::uint64_t now_ns = service_.context_.clock.MonotonicNs();
  if (AwaitsSignOfLife(now_ns)) return false;
  last_activity_ns_ = now_ns;
  if (state_ == State::kNew) {
    exclusive_request_ = Describe(Op::kCreateSession, frame);
    HandleConnect(frame);
    return true;
  }
  if (CloseIfPastDeadline(last_activity_ns_)) return true;
  if (!QUORATE_BUG(zk_reads_do_not_renew) || !queue_.empty()) ScheduleRenewal();
  JuteReader in(frame);
  Request request{in.Int(), static_cast<Op>(in.Int()), last_activity_ns_};
  if (!AdmitNextFrame(request.op, in.rest())) return false;
  request.description = described_input_.back();
  if (!HandleRequest(request, in)) return false;
  if (!closed()) described_input_.pop_back();
  return true;
}

bool Connection::IsOutputFull() const {
  return unsent_bytes() >= kOutputFullBytes;
}

bool Connection::HandleRequest(const Request& request, JuteReader in) {
  const bool supported = request.op < Op::kFilteredList || service_.options_.clickhouse_operations;
  if (supported && identity_.HasRequiredScheme()) {
    if (IsRead(request.op)) return IsFreshEnough(request.op) && HandleRead(request, in.rest());
    if (IsWrite(request.op)) return HandleWrite(request, in.rest());
  }
  if (!queue_.empty()) return false;
  exclusive_request_ = request.description;
  in.ok() ? HandleExclusiveRequest(request, in.rest()) : Close("it sent a request without a header");
  return true;
}

bool Connection::HandleRead(const Request& request, std::string_view body) {
  if (queue_.empty() || QUORATE_BUG(zk_read_overtakes_write)) return ServeReadOrWait(request, body);
  if (queued_reads_ == kQueuedReadsMax || !HasQueueCapacity()) return false;
  if (!long_read_queued_)
    long_read_queued_ = large_write_queued_ ? ReadsData(request.op) : IsLongRead(read_context(), request.op, body);
  Enqueue({.request = request, .bytes = body.size(), .body = std::string(body)});
  return true;
}

bool Connection::HandleWrite(const Request& request, std::string_view body) {
  if (long_read_queued_ || !HasQueueCapacity()) return false;
  std::optional<ParsedWrite> write = ParseWrite(request.op, body, identity_, service_.options_);
  if (!write || read_only_) {
    if (queue_.empty()) Reply(request, read_only_ ? Code::kNotReadOnly : Code::kMarshalling);
    return queue_.empty();
  }
  std::uint64_t bytes = std::max(body.size(), coord::AddsBytes(write->command));
  for (const coord::AclId& acl_id : write->command.caller.ids) bytes += acl_id.id.size();
  large_write_queued_ = large_write_queued_ || bytes > kShortResponseBytes;
  Propose({.request = request, .bytes = bytes, .multi_ops = std::move(write->multi_ops)}, std::move(write->command));
  return true;
}

// A connection that already has queued requests may use only half of the limit, so that long pipelines do not delay
// other clients' first writes.
bool Connection::HasQueueCapacity() {
  const std::uint64_t limit = service_.options_.inflight_write_bytes_max;
  if (!queue_.empty()) return queue_.size() < kQueuedMax && service_.inflight_write_bytes_ < limit / 2;
  if (service_.inflight_write_bytes_ < limit) return true;
  service_.waiting_to_write_.insert(id_);
  return false;
}

void Connection::Enqueue(QueuedRequest queued) {
  service_.inflight_write_bytes_ += kRequestOverheadBytes + queued.bytes;
  if (queued.sequence == 0) ++queued_reads_;
  queue_.push_back(std::move(queued));
}

Connection::QueuedRequest Connection::Dequeue() {
  QueuedRequest first = std::move(queue_.front());
  queue_.pop_front();
  if (first.sequence == 0) --queued_reads_;
  if (queue_.empty()) large_write_queued_ = long_read_queued_ = false;
  service_.ReleaseWriteBytes(kRequestOverheadBytes + first.bytes);
  return first;
}

// OnApplied sends the reply before the backend's callback runs, so the callback only handles failures and accounting.
void Connection::Propose(QueuedRequest queued, coord::CommandBody body) {
  coord::Command command{{}, std::move(body)};
  command.envelope.session = session_;
  command.envelope.sequence = queued.sequence = ++sequence_;
  const bool is_put =
      queued.request.op == Op::kSetData || queued.request.op == Op::kCreate || queued.request.op == Op::kCreate2;
  const bool is_routine = is_put && reason_.empty();
  if (is_routine ? queued.request.description->journals_all_writes() : client_.has_gate())
    command.envelope.origin = origin();
  // The pair keeps the connection alive for longer than its request.
  auto done =
      [held = std::pair(shared_from_this(), queued.request.description)](const Result<coord::CommandOutcome>& outcome) {
        if (!outcome.ok()) return held.first->CloseAfterFailedWrite(outcome.status());
        held.second->AddWork(outcome->times);
        if (held.second->outcome) held.second->End();
      };
  Enqueue(std::move(queued));
  service_.context_.backend.Propose({.who = coord::ServerIdentity()}, std::move(command), std::move(done));
}

// ---- Responses

void Connection::OnApplied(std::uint64_t sequence, const coord::CommandOutcome& outcome) {
  if (queue_.empty() || sequence < queue_.front().sequence) return;  // A rejected write of an earlier connection.
  const QueuedRequest write = Dequeue();
  const auto* written = std::get_if<coord::ZnodesWritten>(&outcome.body);
  const coord::ZnodesWritten quota_exceeded{{}, Code::kQuotaExceeded};
  if (outcome.status.reason() == Reason::kNoSpace) {
    service_.traffic_.over_quota_bytes.Add(write.bytes);
    written = &quota_exceeded;
  }
  if (write.request.op == Op::kCloseSession && outcome.status.ok()) return ReplyAndClose(write.request, Code::kOk);
  if (written == nullptr) {
    Account(*write.request.description, Code::kSystemError, 0);
    return CloseAfterFailedWrite(outcome.status);
  }
  write.request.description->denied = written->code == Code::kNoAuth;  // A multi reports it only in its body.
  Reply(write.request,
        [&](JuteWriter* out) { return EncodeWriteResponse(write.request.op, write.multi_ops, *written, out); });
  ServeQueuedReads();
}

void Connection::CloseAfterFailedWrite(const Status& status) {
  if (status.reason() == Reason::kTooManyRequests) CountRefusal(Limit::kPendingRequests, peer_);
  if (status.reason() == Reason::kDiskFull) CountRefusal(Limit::kStorage, peer_);
  Close("a write failed: " + status.message());
}

void Connection::ServeQueuedReads() {
  while (!queue_.empty() && queue_.front().sequence == 0) {
    const bool write_follows = queued_reads_ < queue_.size();
    if (write_follows && unsent_bytes() > service_.options_.response_bytes_max)
      return CloseForLimit(Limit::kUnreadResponses, "it sends requests faster than it reads the responses");
    QueuedRequest read = Dequeue();
    if (write_follows) {
      ServeRead(read.request, read.body, /*may_be_long=*/true);
    } else if (IsOutputFull() || !ServeReadOrWait(read.request, read.body)) {
      return ReturnReadsToInput(std::move(read));
    }
  }
}

// With no write in flight, the queued reads can wait like unprocessed input. Re-encodes them as frames in input_.
void Connection::ReturnReadsToInput(QueuedRequest first) {
  std::string frames;
  JuteWriter out(&frames);
  const std::ptrdiff_t later_frames = std::ssize(described_input_);
  for (QueuedRequest read = std::move(first);; read = Dequeue()) {
    const std::size_t frame = out.ReserveInt();
    out.Int(read.request.xid).Int(read.request.op);
    frames += read.body;
    described_input_.insert(described_input_.begin() + later_frames, read.request.description);
    out.PatchLength(frame);
    for (std::uint64_t* received : {&traffic_.received, &service_.traffic_.received})
      *received -= *received > 0 ? 1 : 0;
    if (queue_.empty()) break;
  }
  input_.insert(0, frames);
  scanned_bytes_ = 0;
  stalled_ = true;
  UpdateBufferAccounting();
}

bool Connection::ServeReadOrWait(const Request& request, std::string_view body) {
  return ServeRead(request, body, service_.read_scheduler_.CanBuildResponse()) || WaitForTurn();
}

bool Connection::WaitForTurn() {
  if (!std::exchange(awaits_turn_, true)) service_.read_scheduler_.Enqueue(id_);
  return false;
}

void Connection::ResumeReading() {
  awaits_turn_ = false;
  ProcessPendingInput();
  wake_();
}

ReadContext Connection::read_context() {
  return {service_.options_, service_.context_.feed.tree(), service_.watches_, id_, session_, identity_,
          is_clickhouse_};
}

bool Connection::ServeRead(const Request& request, std::string_view body, bool may_be_long) {
  if (request.op == Op::kSetWatches || request.op == Op::kSetWatches2) {
    std::vector<coord::ZnodeEvent> missed;
    const Code code = RestoreWatches(read_context(), request.op, body, &missed);
    for (const coord::ZnodeEvent& event : missed) OnEvent(event);
    Reply(request, code);
  } else {
    JuteWriter out(&output_);
    const std::size_t frame = BeginReply(request);
    std::size_t work = 0;
    const std::uint64_t start_ns = service_.context_.clock.MonotonicNs();
    const std::optional<Code> code = ExecuteRead(read_context(), request.op, body, may_be_long, &out, &work);
    if (!code) {
      out.Truncate(frame);
      if (output_.empty()) ClearAndShrink(&output_);
      UpdateBufferAccounting();
      return false;
    }
    if (work > kShortResponseBytes) {
      service_.read_scheduler_.OnResponseBuilt(work);
      request.description->AddWork({.apply_ns = service_.context_.clock.MonotonicNs() - start_ns});
    }
    EndReply(request, frame, *code);
  }
  const Watches& watches = service_.watches_;
  const std::uint64_t limit = service_.options_.watches_max;
  if (limit != 0 && watches.data.WatchesOf(id_).paths.size() + watches.children.WatchesOf(id_).paths.size() > limit) {
    CloseForLimit(Limit::kObjects, "it has too many watches (maxWatches)");
  }
  return true;
}

void Connection::OnEvent(const coord::ZnodeEvent& event, OutputSlice* shared) {
  if (event.acl != nullptr && !event.acl->Allows(identity_.caller(), coord::AclEntry::kRead)) return;

  const std::size_t unsent_before = unsent_bytes();
  if (shared == nullptr || (notifications_.empty() && unsent_before < kUnsharedOutputBytesMax)) {
    AppendNotification(event, &output_);
  } else {
    if (shared->block == nullptr) {
      std::string notification;
      AppendNotification(event, &notification);
      *shared = service_.shared_notifications_.Add(notification);
    }
    if (!output_.empty()) notifications_.AddOwn(std::exchange(output_, {}), std::exchange(sent_bytes_, 0));
    notifications_.AddShared(*shared);
  }
  OnFrameAdded();

  const std::size_t bytes = unsent_bytes() - unsent_before;
  client_.CountEvent(event.path, bytes);
  unread_event_bytes_ = std::min(unsent_bytes(), unread_event_bytes_ + bytes);
  if (unread_event_bytes_ > kUnreadEventBytesMax) CloseForLimit(Limit::kUnreadResponses, "it does not read its events");
}

std::size_t Connection::BeginReply(const Request& request) {
  JuteWriter out(&output_);
  const std::size_t frame = out.ReserveInt();
  // A reconnecting client authenticates before it restores its watches from the last zxid that it has seen. These
  // replies must therefore not advance that zxid.
  const bool omit_zxid = request.op == Op::kAuth || request.op == Op::kSasl;
  // Between two slices of a long command, some of its events may be unsent, so the zxid must not advance either.
  const coord::ZnodeFeed& feed = service_.context_.feed;
  if (!feed.is_applying_long_command() || SlicedTask::IsRunning()) traffic_.zxid = feed.revision();
  if (request.op == Op::kError) traffic_.zxid = -1;
  out.Int(request.op == Op::kPing ? kPingXid : request.xid).Long(omit_zxid ? 0 : traffic_.zxid).Int(Code::kOk);
  return frame;
}

void Connection::EndReply(const Request& request, std::size_t frame, Code code) {
  if (code != Code::kOk) {
    JuteWriter out(&output_);
    out.Truncate(frame + kReplyCodeOffset);
    out.Int(code);
    if (request.op == Op::kSasl) out.Buffer(std::nullopt);  // The Java client reads a token even on error.
  }
  traffic_.op = request.op;
  if (request.xid >= 0) traffic_.xid = request.xid;
  traffic_.last_response_ns = service_.context_.clock.MonotonicNs();
  PortStats& port_traffic = service_.traffic_;
  for (SampleStats* latency : {&traffic_.latency_ns, &port_traffic.latency_ns,
                               IsWrite(request.op) ? &port_traffic.write_ns : &port_traffic.read_ns}) {
    latency->Add(traffic_.last_response_ns - request.received_ns);
  }
  Account(*request.description, code, output_.size() - frame);
  exclusive_request_ = nullptr;
  port_traffic.response_bytes.Add(output_.size() - frame - kLengthBytes);
  // The buffer grows by doubling, and its whole capacity counts against the port's memory limit.
  if (output_.capacity() - output_.size() > kSpareOutputBytesMax &&
      (output_.size() < kOutputFullBytes || output_.size() - frame > kSpareOutputBytesMax))
    output_.shrink_to_fit();
  EndFrame(frame);
}

void Connection::EndFrame(std::size_t frame) {
  JuteWriter(&output_).PatchLength(frame);
  OnFrameAdded();
}

void Connection::OnFrameAdded() {
  ++traffic_.sent;
  ++service_.traffic_.sent;
  UpdateBufferAccounting();
  wake_();
}

// A client that is reading a long response counts as alive, even though its pings are not being processed.
void Connection::OnSent(std::size_t bytes) {
  if (dropped() || bytes == 0) return;
  if (notifications_.empty()) {
    sent_bytes_ += bytes;
  } else {
    notifications_.OnSent(bytes);
  }
  output_progress_tick_ = service_.ticks_;
  if (sent_bytes_ >= output_.size() / 2) output_.erase(0, std::exchange(sent_bytes_, 0));
  if (output_.empty()) ClearAndShrink(&output_);
  UpdateBufferAccounting();
  if (closed()) last_activity_ns_ = service_.context_.clock.MonotonicNs();
  if (!stalled_) return;
  KeepAlive();
  wake_();
}

void Connection::KeepAlive() {
  if (closed()) return;
  last_activity_ns_ = service_.context_.clock.MonotonicNs();
  ScheduleRenewal();
}

void Connection::UpdateBufferAccounting() {
  const std::uint64_t output_bytes = (output_.empty() ? 0 : output_.capacity()) + notifications_.own_bytes();
  if (output_bytes_ == 0 && output_bytes != 0) output_progress_tick_ = service_.ticks_;
  service_.read_scheduler_.OnOutputChanged(std::exchange(output_bytes_, output_bytes), output_bytes);
  const std::uint64_t bytes = (input_.empty() ? 0 : input_.capacity()) + output_bytes;
  service_.buffered_bytes_ += bytes - std::exchange(buffered_bytes_, bytes);
}

// ---- Closing

void Connection::Close(std::string_view reason) {
  if (closed()) return;
  if (!reason.empty()) service_.LogClose(peer_, reason);
  state_ = State::kClosed;
  stalled_ = false;
  last_activity_ns_ = service_.context_.clock.MonotonicNs();
  while (!queue_.empty()) Account(*Dequeue().request.description, Code::kSystemError, 0);
  for (const Description& unanswered : std::exchange(described_input_, {})) unanswered->End();
  if (exclusive_request_ != nullptr) exclusive_request_->End();
  client_.Detach();
  if (!QUORATE_BUG(zk_watches_outlive_connection)) service_.watches_.data.RemoveAll(id_);
  service_.watches_.children.RemoveAll(id_);
  if (deadline_timer_ != 0) service_.context_.executor.Cancel(std::exchange(deadline_timer_, 0));
  if (std::exchange(attached_, false)) service_.by_session_.erase(session_.value);
  wake_();
}

void Connection::Drop() {
  if (dropped()) return;
  const auto self = shared_from_this();
  Close();
  state_ = State::kDropped;
  sent_bytes_ = 0;
  notifications_ = {};
  ClearAndShrink(&input_);
  ClearAndShrink(&output_);
  UpdateBufferAccounting();
  service_.RemoveConnection(*this);
  wake_();
}

bool Connection::IsTimedOut(std::uint64_t now_ns) const {
  return !attached_ &&
         now_ns > last_activity_ns_ + (state_ == State::kOpen ? timeout_ms_ * kMillisecond : kUnattachedTimeoutNs);
}

}  // namespace quorate::frontend::zookeeper
