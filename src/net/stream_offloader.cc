#include "net/stream_offloader.h"

#include <algorithm>
#include <boost/asio/io_context.hpp>
#include <boost/asio/post.hpp>
#include <string>
#include <unordered_map>
#include <utility>

#include "base/check.h"
#include "base/log.h"

namespace quorate::net {
namespace {

constexpr std::size_t kBusyReadsPerIteration = 4;
constexpr std::size_t kOffloadedWriteBytesMax = 64 << 10;
constexpr std::size_t kRetainedCopyBytes = 512;

void ClearCopy(std::string* copy) {
  copy->clear();
  if (copy->capacity() > kRetainedCopyBytes) copy->shrink_to_fit();
}

class OffloadableStream;

// The worker's side of a stream that has moved. Its methods run on the worker thread.
//
// The worker owns `input` from Read until it has posted the result, and `output` from Write until it has posted that
// result. At other times, the main thread owns them.
class RemoteSocket final : public StreamEvents, public Flushable, public std::enable_shared_from_this<RemoteSocket> {
 public:
  RemoteSocket(const StreamOffloader::Worker& worker_thread, OffloadableStream& wrapper,
               std::unique_ptr<Stream> detached)
      : worker(worker_thread), stream(std::move(detached)), owner(&wrapper) {}

  void Attach() { stream->Attach(worker.reactor); }
  void Read() { stream->WaitReadable(shared_from_this()); }
  void Write();
  void Close();

  const StreamOffloader::Worker& worker;
  std::unique_ptr<Stream> stream;  // Null after Close, because this object may outlive the worker's event loop.
  OffloadableStream* owner;        // For the main thread. It is null once the owner has closed the stream.

  struct {
    std::string bytes;  // Empty if the stream has ended.
    std::string failure;
  } input;
  struct {
    std::string bytes;
    IoResult result;
  } output;

 private:
  void OnReadable() override;
  void OnWritable() override { ReportWrite(); }
  void FlushNow() override;
  void OnSent(const IoResult& result, std::string_view bytes) override;
  void ReportWrite();
};

struct WorkerSockets {
  StreamOffloader::Worker worker;
  // A socket stays here until the worker has confirmed its end, so tasks can refer to it by a plain pointer.
  std::unordered_map<const RemoteSocket*, std::shared_ptr<RemoteSocket>> sockets = {};
};

}  // namespace

struct OffloadState : std::enable_shared_from_this<OffloadState> {
  OffloadState(Reactor& main_reactor, StreamOffloader::Policy offload_policy)
      : reactor(main_reactor), policy(offload_policy) {}

  // Counts a read on the main thread, and returns whether its stream should move.
  bool CountRead() {
    if (++reads_in_iteration == 1)
      boost::asio::post(reactor.context(), [self = shared_from_this()] { self->reads_in_iteration = 0; });
    return reads_in_iteration >= kBusyReadsPerIteration;
  }

  Reactor& reactor;
  const StreamOffloader::Policy policy;
  std::vector<WorkerSockets> workers;
  std::size_t reads_in_iteration = 0;
  bool is_stopped = false;
};

namespace {

// The main thread's side. Until the stream moves, all calls go directly to it.
class OffloadableStream final : public Stream {
 public:
  OffloadableStream(std::shared_ptr<OffloadState> state, std::unique_ptr<Stream> stream)
      : state_(std::move(state)),
        local_(std::move(stream)),
        peer_(local_->peer()),
        certificate_name_(local_->certificate_name()),
        is_encrypted_(local_->encrypted()),
        is_relayed_(local_->is_relayed()),
        should_move_(state_->policy == StreamOffloader::Policy::kAlways) {
    entrance = local_->entrance;
  }
  ~OffloadableStream() override { Close(); }

  IoResult Read(std::span<char> into) override;
  IoResult Write(std::string_view from) override;
  void WaitReadable(std::shared_ptr<StreamEvents> events) override;
  void WaitWritable(std::shared_ptr<StreamEvents> events) override;
  void Close() override;
  bool EndWrites() override;
  bool HasUndeliveredBytes() const override;
  std::string peer() const override { return peer_; }
  bool is_relayed() const override { return is_relayed_; }
  int socket() const override { return local_ != nullptr ? local_->socket() : -1; }
  bool encrypted() const override { return is_encrypted_; }
  std::string certificate_name() const override { return certificate_name_; }
  std::string failure() const override;

  void OnReadDone();
  void OnWriteDone();

 private:
  enum class Step : std::uint8_t { kIdle, kAtWorker, kDone };

  bool is_remote() const { return remote_ != nullptr && !state_->is_stopped; }
  void MoveIfPossible();
  void NotifyLater(void (OffloadableStream::*notify)()) const;
  void NotifyReader();
  void NotifyWriter();

  const std::shared_ptr<OffloadState> state_;
  std::unique_ptr<Stream> local_;  // Null once the stream has moved.
  const std::string peer_;
  const std::string certificate_name_;
  const bool is_encrypted_;
  const bool is_relayed_;
  bool should_move_;
  std::weak_ptr<StreamEvents> local_write_wait_;  // A move would lose that wait.

  std::shared_ptr<RemoteSocket> remote_;  // Set from the move until Close.
  WorkerSockets* worker_ = nullptr;
  Step read_ = Step::kIdle;
  Step write_ = Step::kIdle;
  std::size_t consumed_bytes_ = 0;  // Of the remote input.
  std::shared_ptr<StreamEvents> reader_;
  std::shared_ptr<StreamEvents> writer_;
};

// ---- On the worker thread

void RemoteSocket::OnReadable() {
  const std::span<char> buffer = worker.reactor.read_buffer();
  const IoResult result = stream->Read(buffer);
  if (result.state == IoResult::State::kClosed) {
    input.failure = stream->failure();
  } else if (result.bytes > 0) {
    input.bytes.assign(buffer.data(), result.bytes);
  } else {
    Read();
    return;
  }

  auto report = [this] {
    if (owner != nullptr) owner->OnReadDone();
  };
  worker.post_to_main(report, result.bytes);
}

void RemoteSocket::Write() {
  worker.reactor.QueueFlush(shared_from_this());
}

void RemoteSocket::FlushNow() {
  if (stream != nullptr) worker.reactor.Send(shared_from_this(), *stream, output.bytes);
}

void RemoteSocket::OnSent(const IoResult& result, std::string_view bytes) {
  const bool is_socket_full = result.state != IoResult::State::kClosed && result.bytes < bytes.size();
  output.result = result;
  ClearCopy(&output.bytes);
  if (is_socket_full) {
    stream->WaitWritable(shared_from_this());
  } else {
    ReportWrite();
  }
}

void RemoteSocket::ReportWrite() {
  auto report = [this] {
    if (owner != nullptr) owner->OnWriteDone();
  };
  worker.post_to_main(report, 0);
}

// On the main thread, a write just before the close would have reached the kernel.
void RemoteSocket::Close() {
  if (stream != nullptr && flush_queued()) stream->Write(output.bytes);
  stream = nullptr;
}

// ---- On the main thread

// Forwards a stream's event, and exists only while that stream waits.
class WriteWait final : public StreamEvents {
 public:
  explicit WriteWait(std::shared_ptr<StreamEvents> events) : events_(std::move(events)) {}
  void OnReadable() override {}
  void OnWritable() override { events_->OnWritable(); }

 private:
  const std::shared_ptr<StreamEvents> events_;
};

IoResult OffloadableStream::Read(std::span<char> into) {
  if (local_ != nullptr) {
    const IoResult result = local_->Read(into);
    if (!should_move_ && result.bytes > 0) should_move_ = state_->CountRead();
    return result;
  }
  if (!is_remote()) return {IoResult::State::kClosed};
  if (read_ != Step::kDone) return {IoResult::State::kWouldBlock};

  std::string& input = remote_->input.bytes;
  if (input.empty()) return {IoResult::State::kClosed};
  const std::size_t bytes = input.copy(into.data(), into.size(), consumed_bytes_);
  consumed_bytes_ += bytes;
  if (consumed_bytes_ == input.size()) {
    ClearCopy(&input);
    consumed_bytes_ = 0;
    read_ = Step::kIdle;
  }
  return {.bytes = bytes};
}

IoResult OffloadableStream::Write(std::string_view from) {
  if (local_ != nullptr) return local_->Write(from);
  if (!is_remote()) return {IoResult::State::kClosed};
  if (write_ == Step::kAtWorker) return {IoResult::State::kWouldBlock};

  std::size_t written = 0;
  if (write_ == Step::kDone) {
    write_ = Step::kIdle;
    const IoResult result = remote_->output.result;
    CHECK(result.bytes <= from.size()) << "a write did not begin with the rest of the last one";
    if (result.state == IoResult::State::kClosed) return result;
    written = result.bytes;
  }
  if (written == from.size()) return {.bytes = written};

  remote_->output.bytes = from.substr(written, kOffloadedWriteBytesMax);
  write_ = Step::kAtWorker;
  worker_->worker.post_to_worker([socket = remote_.get()] { socket->Write(); });
  return {IoResult::State::kWouldBlock, written};
}

void OffloadableStream::WaitReadable(std::shared_ptr<StreamEvents> events) {
  if (local_ != nullptr && should_move_) MoveIfPossible();
  if (local_ != nullptr) {
    local_->WaitReadable(std::move(events));
    return;
  }
  if (!is_remote()) return;

  reader_ = std::move(events);
  if (read_ == Step::kDone) {
    NotifyLater(&OffloadableStream::NotifyReader);
  } else if (read_ == Step::kIdle) {
    read_ = Step::kAtWorker;
    worker_->worker.post_to_worker([socket = remote_.get()] { socket->Read(); });
  }
}

void OffloadableStream::WaitWritable(std::shared_ptr<StreamEvents> events) {
  if (local_ != nullptr) {
    auto wait = std::make_shared<WriteWait>(std::move(events));
    local_write_wait_ = wait;
    local_->WaitWritable(std::move(wait));
    return;
  }
  if (!is_remote()) return;

  writer_ = std::move(events);
  if (write_ != Step::kAtWorker) NotifyLater(&OffloadableStream::NotifyWriter);
}

void OffloadableStream::MoveIfPossible() {
  if (state_->is_stopped || !local_write_wait_.expired() || !local_->Detach()) return;
  const auto load = [](const WorkerSockets& worker) { return worker.sockets.size(); };
  worker_ = &*std::ranges::min_element(state_->workers, {}, load);
  LogDebug("the socket of " + peer_ + " moves to a worker thread");

  remote_ = std::make_shared<RemoteSocket>(worker_->worker, *this, std::move(local_));
  worker_->sockets.emplace(remote_.get(), remote_);
  worker_->worker.post_to_worker([socket = remote_.get()] { socket->Attach(); });
}

void OffloadableStream::Close() {
  if (local_ != nullptr) {
    local_->Close();
    return;
  }

  if (is_remote()) {
    remote_->owner = nullptr;
    worker_->worker.post_to_worker([socket = remote_.get(), worker = worker_] {
      socket->Close();
      worker->worker.post_to_main([socket, worker] { worker->sockets.erase(socket); }, 0);
    });
  }
  remote_ = nullptr;

  // The last owner of this object may be among them.
  const auto reader = std::move(reader_);
  const auto writer = std::move(writer_);
}

// Every stream that can move can also end its writes.
bool OffloadableStream::EndWrites() {
  if (local_ != nullptr) return local_->EndWrites();
  if (!is_remote()) return false;
  worker_->worker.post_to_worker([socket = remote_.get()] { socket->stream->EndWrites(); });
  return true;
}

bool OffloadableStream::HasUndeliveredBytes() const {
  if (local_ != nullptr) return local_->HasUndeliveredBytes();
  return is_remote() && remote_->stream->HasUndeliveredBytes();
}

std::string OffloadableStream::failure() const {
  if (local_ != nullptr) return local_->failure();
  return is_remote() && read_ == Step::kDone ? remote_->input.failure : std::string();
}

void OffloadableStream::OnReadDone() {
  read_ = Step::kDone;
  NotifyReader();
}

void OffloadableStream::OnWriteDone() {
  write_ = Step::kDone;
  NotifyWriter();
}

void OffloadableStream::NotifyLater(void (OffloadableStream::*notify)()) const {
  boost::asio::post(state_->reactor.context(), [socket = remote_, notify] {
    if (socket->owner != nullptr) (socket->owner->*notify)();
  });
}

void OffloadableStream::NotifyReader() {
  if (const auto reader = std::exchange(reader_, nullptr)) reader->OnReadable();
}

void OffloadableStream::NotifyWriter() {
  if (const auto writer = std::exchange(writer_, nullptr)) writer->OnWritable();
}

}  // namespace

StreamOffloader::StreamOffloader(Reactor& main_reactor, std::vector<Worker> workers, Policy policy)
    : state_(std::make_shared<OffloadState>(main_reactor, policy)) {
  CHECK(!workers.empty());
  for (Worker& worker : workers) state_->workers.push_back({std::move(worker)});
  main_reactor.offloader = this;
}

StreamOffloader::~StreamOffloader() {
  state_->reactor.offloader = nullptr;
  state_->is_stopped = true;
  for (const WorkerSockets& worker : state_->workers) {
    for (const auto& [key, socket] : worker.sockets) {
      socket->owner = nullptr;
      socket->Close();
    }
  }
  state_->workers.clear();
}

std::unique_ptr<Stream> StreamOffloader::Wrap(std::unique_ptr<Stream> stream) {
  return std::make_unique<OffloadableStream>(state_, std::move(stream));
}

std::size_t StreamOffloader::offloaded_streams() const {
  std::size_t streams = 0;
  for (const WorkerSockets& worker : state_->workers) streams += worker.sockets.size();
  return streams;
}

}  // namespace quorate::net
