#include "frontend/etcd/kv/long_ranges.h"

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/limits/refusals.h"
#include "base/log.h"
#include "coord/errors.h"
#include "frontend/etcd/kv/convert.h"
#include "frontend/etcd/kv/send_response.h"
#include "frontend/etcd/kv/wire_encoder.h"

namespace quorate::frontend::etcd {

struct LongRanges::Task {
  Reply reply;
  coord::RangeRequest request;
  bool serializable = false;  // of one that is read whole
  std::shared_ptr<coord::RangeCursor> cursor = std::make_shared<coord::RangeCursor>();
  std::optional<RangeReader> reader = {};
  std::vector<std::string> pieces = {};  // The encoded keys, unless the response is streamed.
  bool is_streamed = false;
  std::int64_t keys = 0;
  std::size_t bytes = 0;  // Of the encoded keys that have yet to be sent.
  std::size_t largest_part_bytes = 0;
  std::string trailer = {};  // The encoded fields that follow the keys.
};

void LongRanges::Answer(const Reply& reply, const coord::RangeRequest& request) {
  Begin(std::make_shared<Task>(Task{reply, request}));
}

void LongRanges::AnswerWhole(const Reply& reply, const coord::RangeRequest& request, bool serializable) {
  Begin(std::make_shared<Task>(Task{reply, request, serializable}));
}

void LongRanges::Begin(const TaskPtr& task) {
  if (++*wiring_.options.long_ranges > kAtOnce && begun_ > 0) {
    --*wiring_.options.long_ranges;
    return waiting_.push_back(task);
  }
  ++begun_;
  if (!RangeReader::Takes(task->request)) return steps_.Add([this, task] { ReadWhole(task); });
  task->reader.emplace(wiring_.backend, task->request, task->cursor);
  ReadPart(task);
}

void LongRanges::ReadWhole(const TaskPtr& task) {
  if (!task->reply.live()) return End();
  const coord::RangeQuery query{task->request, {}, /*single_page_only=*/false, task->serializable};
  wiring_.backend.Read(task->reply.context(), query, [this, task](Result<coord::Answer> read) {
    if (!read.ok()) {
      task->reply.Fail(read.status());
    } else if (task->reply.live()) {
      task->reply.AddWork(read->times);
      SendResponse(wiring_, task->reply, read->revision, std::move(std::get<coord::RangeAnswer>(read->body).range),
                   std::move(read->memory));
    }
    End();
  });
}

void LongRanges::ReadPart(const TaskPtr& task) {
  if (!task->reply.live()) return End();
  task->reader->Next(task->reply.context(), RangeReader::kPart,
                     [this, task](const Result<RangeReader::Part>& part) { OnPart(task, part); });
}

void LongRanges::OnPart(const TaskPtr& task, const Result<RangeReader::Part>& part) {
  const Reply& reply = task->reply;
  if (!reply.live()) return End();
  if (!part.ok()) {
    const bool asked_for_newest = task->request.revision <= 0;
    if (asked_for_newest && part.status().reason() == Reason::kCompacted) {
      // The pin was lost, or another replica serves now. The newest revision will do as well.
      steps_.Add([this, reply, request = task->request] { Answer(reply, request); });
    } else {
      reply.Fail(part.status());
    }
    return End();
  }
  reply.AddWork(part->times);
  if (const Status added = AddPart(part->kvs, task.get()); !added.ok()) {
    reply.Fail(added);
    return End();
  }
  if (!part->last) return steps_.Add([this, task] { ReadPart(task); });
  Respond(task);
  End();
}

Status LongRanges::AddPart(const std::vector<store::KeyValue>& kvs, Task* task) const {
  constexpr std::size_t kHeaderAndTrailerBytes = 128;
  const std::size_t part_bytes = EncodedSizeOf(kvs);
  if (task->bytes + part_bytes + kHeaderAndTrailerBytes > wiring_.options.max_response_bytes) {
    // A client that has set a limit expects to continue after the last key.
    if (task->request.limit <= 0 || task->keys == 0) {
      return coord::errors::Make(Reason::kAnswerTooLarge, StatusCode::kResourceExhausted,
                                 "quorate: the answer has more than the 2 GiB that gRPC can carry: ask with a limit");
    }
    task->reader->Truncate();
    return Status::Ok();
  }
  task->keys += std::ssize(kvs);
  task->bytes += part_bytes;
  task->largest_part_bytes = std::max(task->largest_part_bytes, part_bytes);
  task->is_streamed = task->bytes > kBufferedBytesMax && task->reply.call().CanSendParts();
  if (task->is_streamed) {
    task->pieces.clear();  // Otherwise each client that does not read would hold them.
    task->reader->SkipValues();
    return Status::Ok();
  }
  const std::uint64_t bytes_max = wiring_.backend.cluster().answer_bytes_max;
  if (bytes_max != 0 && task->bytes > bytes_max) return coord::errors::AnswerTooLarge(bytes_max);
  task->reply.Reserve(part_bytes);
  AppendRangeKeyValues(kvs, &task->pieces.emplace_back());
  return Status::Ok();
}

void LongRanges::Respond(const TaskPtr& task) {
  const Revision revision = task->reader->header_revision();
  etcdserverpb::ResponseHeader header;
  FillHeader(wiring_.backend, revision, &header);
  std::string encoded_header;
  AppendResponseHeader(header, &encoded_header);
  AppendRangeCount(task->reader->more(), task->reader->count(), &task->trailer);
  if (!task->is_streamed) {
    task->pieces.insert(task->pieces.begin(), std::move(encoded_header));
    task->pieces.push_back(std::move(task->trailer));
    task->reply.SendPieces(std::move(task->pieces));
    return;
  }
  task->reply.SendPart(std::move(encoded_header), task->bytes + task->trailer.size());
  task->request.limit = task->keys;
  if (task->request.revision <= 0) task->request.revision = revision;
  steps_.Add([this, task] {  // The first reader is still on the stack.
    task->reader.emplace(wiring_.backend, task->request, task->cursor);
    StreamWhenWritable(task);
  });
}

void LongRanges::StreamWhenWritable(const TaskPtr& task) {
  const auto read = [this, task] {
    if (!task->reply.live()) return;
    task->reply.Reserve(task->largest_part_bytes);
    task->reader->Next(task->reply.context(), RangeReader::kPart,
                       [this, task](const Result<RangeReader::Part>& part) { StreamPart(task, part); });
  };
  task->reply.WhenWritable([task, read] { task->reply.WhenRoom(net::AnswerSize::kSmall, read); });
}

void LongRanges::StreamPart(const TaskPtr& task, const Result<RangeReader::Part>& part) {
  if (!task->reply.live()) return;
  std::string piece;
  if (part.ok()) AppendRangeKeyValues(part->kvs, &piece);
  if (!part.ok() || piece.size() > task->bytes || (part->last && piece.size() < task->bytes)) {
    const Status failure = part.ok() ? Status::Internal("the range has changed between two reads") : part.status();
    const std::string client = task->reply.call().peer();
    if (failure.reason() == Reason::kCompacted) CountRefusal(Limit::kResponseSize, client);
    LogWarn("reset a call of " + client + " in the middle of a large range: " + failure.message());
    task->reply.Fail(failure);
    return;
  }
  task->bytes -= piece.size();
  if (!piece.empty()) task->reply.SendPart(std::move(piece), task->bytes + task->trailer.size());
  if (task->bytes == 0) {
    task->reply.SendPart(std::move(task->trailer), 0);
  } else {
    steps_.Add([this, task] { StreamWhenWritable(task); });
  }
}

// Those who wait ask for room again, for what was just answered may have taken it; Begin sends most of them back.
void LongRanges::End() {
  --begun_;
  --*wiring_.options.long_ranges;
  if (waiting_.empty()) return;
  steps_.Add([this] {
    for (const TaskPtr& task : std::exchange(waiting_, {})) {
      task->reply.WhenRoom(net::AnswerSize::kLarge, [this, task] { Begin(task); });
    }
  });
}

}  // namespace quorate::frontend::etcd
