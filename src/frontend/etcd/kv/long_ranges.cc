#include "frontend/etcd/kv/long_ranges.h"

#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "coord/errors.h"
#include "frontend/etcd/kv/convert.h"
#include "frontend/etcd/kv/wire_encoder.h"

namespace quorate::frontend::etcd {

struct LongRanges::Task {
  Reply reply;
  coord::RangeRequest request;
  std::optional<RangeReader> reader;
  std::vector<std::string> pieces;  // of the encoded answer
  std::uint64_t bytes = 0;
  bool serializable = false;  // of one that is read whole
};

void LongRanges::Answer(const Reply& reply, const coord::RangeRequest& request) {
  Begin(std::make_shared<Task>(Task{reply, request, std::nullopt, {}, 0}));
}

void LongRanges::AnswerWhole(const Reply& reply, const coord::RangeRequest& request, bool serializable) {
  Begin(std::make_shared<Task>(Task{reply, request, std::nullopt, {}, 0, serializable}));
}

void LongRanges::Begin(const TaskPtr& task) {
  if (++*wiring_.options.long_ranges > kAtOnce && begun_ > 0) {
    --*wiring_.options.long_ranges;
    return waiting_.push_back(task);
  }
  ++begun_;
  if (!RangeReader::Takes(task->request)) return steps_.Add([this, task] { ReadWhole(task); });
  task->reader.emplace(wiring_.backend, task->request);
  ReadPart(task);
}

void LongRanges::ReadWhole(const TaskPtr& task) {
  if (!task->reply.live()) return End();
  const coord::RangeQuery query{task->request, {}, /*single_page_only=*/false, task->serializable};
  wiring_.backend.Read(task->reply.context(), query, [this, task](const Result<coord::Answer>& read) {
    if (!read.ok()) {
      task->reply.Fail(read.status());
    } else if (task->reply.live()) {
      etcdserverpb::ResponseHeader header;
      FillHeader(wiring_.backend, read->revision, &header);
      task->reply.SendEncoded(EncodeRangeResponse(header, std::get<coord::RangeAnswer>(read->body).range));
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
    if (asked_for_newest && coord::ReasonOf(part.status()) == coord::Reason::kCompacted) {
      // Compacted on the way: what is newest now will do as well.
      steps_.Add([this, reply, request = task->request] { Answer(reply, request); });
    } else {
      reply.Fail(part.status());
    }
    return End();
  }
  std::string piece;
  if (task->pieces.empty()) {
    etcdserverpb::ResponseHeader header;
    FillHeader(wiring_.backend, task->reader->header_revision(), &header);
    AppendRangeHeader(header, &piece);
  }
  AppendRangeKeyValues(part->kvs, &piece);
  if (part->last) AppendRangeCount(task->reader->more(), task->reader->count(), &piece);
  task->bytes += piece.size();
  const std::uint64_t most = wiring_.backend.cluster().answer_bytes_max;
  if (most != 0 && task->bytes > most) {
    reply.Fail(coord::errors::AnswerTooLarge(most));
    return End();
  }
  reply.Reserve(piece.size());
  task->pieces.push_back(std::move(piece));
  if (!part->last) return steps_.Add([this, task] { ReadPart(task); });
  reply.SendPieces(std::move(task->pieces));
  End();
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
