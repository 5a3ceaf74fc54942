#include "edge/edge_backend.h"

#include <algorithm>
#include <utility>
#include <variant>

namespace quorate::edge {
namespace {

// The group tells the size of whole records only. Keys alone are taken for as much, up to this: more than a connection
// may hold, so it gets one such answer at a time.
constexpr std::uint64_t kKeysBytesMax = 32 << 20;

// All that `query` reads.
std::vector<coord::SizeQuery> RangesOf(const coord::Query& query) {
  std::vector<coord::SizeQuery> ranges;
  if (const auto* range = std::get_if<coord::RangeQuery>(&query)) {
    ranges.emplace_back().of = *range;
    return ranges;
  }
  const coord::TxnRequest& txn = std::get<coord::TxnQuery>(query).txn;
  for (const coord::Compare& compare : txn.compares) {
    if (compare.target != coord::Compare::Target::kValue) continue;
    ranges.emplace_back().of = coord::RangeQuery{{.key = compare.key, .end = compare.end}, {}};
  }
  for (const auto* branch : {&txn.success, &txn.failure}) {
    for (const coord::RequestOp& op : *branch) {
      ranges.emplace_back().of = coord::RangeQuery{std::get<coord::RangeRequest>(op), {}};
    }
  }
  return ranges;
}

}  // namespace

EdgeBackend::EdgeBackend(Home& home, env::Executor& executor, Intake intake)
    : crossing_(home, executor, std::move(intake)),
      home_(home),
      group_(home.backend()),
      watches_(group_, crossing_, executor) {}

EdgeBackend::~EdgeBackend() = default;

void EdgeBackend::Propose(const coord::RequestContext& context, coord::Command command,
                          std::function<void(Result<coord::CommandOutcome>)> done) {
  proposals_.Begin({context, std::move(command)}, std::move(done), [this](auto& trip) {
    group_.Propose(trip.question.context, std::move(trip.question.body), trip.Answerer());
  });
}

void EdgeBackend::ReadBarrier(const coord::RequestContext& context, std::function<void(Status)> done) {
  checks_.Begin(coord::RequestContext(context), std::move(done),
                [this](auto& trip) { group_.ReadBarrier(trip.question, trip.Answerer()); });
}

void EdgeBackend::Read(const coord::RequestContext& context, coord::Query query,
                       std::function<void(Result<coord::Answer>)> done) {
  reads_.Begin({context, std::move(query)}, std::move(done), [this](auto& trip) {
    group_.Read(trip.question.context, std::move(trip.question.body), trip.Answerer());
  });
}

void EdgeBackend::Admit(const coord::RequestContext& context, coord::Right right, std::function<void(Status)> done) {
  checks_.Begin(coord::RequestContext(context), std::move(done),
                [this, right](auto& trip) { group_.Admit(trip.question, right, trip.Answerer()); });
}

void EdgeBackend::MoveLeader(const coord::RequestContext& context, ReplicaId to, std::function<void(Status)> done) {
  checks_.Begin(coord::RequestContext(context), std::move(done),
                [this, to](auto& trip) { group_.MoveLeader(trip.question, to, trip.Answerer()); });
}

coord::WatchHandle EdgeBackend::Watch(const coord::RequestContext& context, coord::WatchRequest request,
                                      coord::WatchSink* sink, std::function<void(Result<Revision>)> created) {
  return watches_.Add(context, std::move(request), sink, std::move(created));
}

void EdgeBackend::AskProgress(std::vector<coord::WatchHandle> watches,
                              std::function<void(std::optional<Revision>)> done) {
  watches_.AskProgress(std::move(watches), std::move(done));
}

coord::ClusterView EdgeBackend::cluster() const {
  home_.Refresh(&view_);
  return view_.cluster;
}

Result<std::unique_ptr<coord::SnapshotDownload>> EdgeBackend::OpenSnapshot(coord::SnapshotFormat format) {
  return downloads_.Open(format);
}

void EdgeBackend::ReadIfSmall(coord::RequestContext context, bool serializable, coord::Query query,
                              std::function<void(ReadOrNot)> done) {
  std::vector<coord::SizeQuery> sizes = RangesOf(query);
  std::uint64_t bytes_max = kKeysBytesMax;
  for (coord::SizeQuery& size : sizes) {
    if (!std::exchange(std::get<coord::RangeQuery>(size.of).range.keys_only, false)) bytes_max = UINT64_MAX;
  }
  const auto ask = [this](SmallReads::Trip& trip) {
    if (trip.question.serializable) return WeighAndRead(trip);
    group_.ReadBarrier(trip.question.context, [this, &trip](const Status& passed) {
      passed.ok() ? WeighAndRead(trip) : trip.Answer(Result<coord::Answer>(passed));
    });
  };
  small_reads_.Begin({std::move(context), serializable, std::move(query), std::move(sizes), bytes_max}, std::move(done),
                     ask);
}

void EdgeBackend::WeighAndRead(SmallReads::Trip& trip) {
  SmallRead& read = trip.question;
  std::uint64_t bytes = 0;
  for (coord::SizeQuery& size : read.sizes) {
    // The index tells it from inside the call. Who is refused is refused again below.
    group_.Read(read.context, std::move(size), [&bytes](const Result<coord::Answer>& told) {
      if (told.ok()) bytes += std::get<std::uint64_t>(told->body);
    });
  }
  if (bytes <= kSmallAnswerBytes) return group_.Read(read.context, std::move(read.query), trip.Answerer());
  trip.Answer(NotSmall<coord::Query>{std::move(read.query), std::min(bytes, read.bytes_max)});
}

void EdgeBackend::ProposeIfSmall(coord::RequestContext context, coord::Command command,
                                 std::function<void(ProposedOrNot)> done) {
  const auto ask = [this](auto& trip) {
    const auto weighed = [this, &trip](const Result<coord::Answer>& size) {
      if (!size.ok()) return trip.Answer(Result<coord::CommandOutcome>(size.status()));
      const std::uint64_t bytes = std::get<std::uint64_t>(size->body);
      coord::Command& asked = *trip.question.body;
      if (bytes > kSmallAnswerBytes) return trip.Answer(NotSmall<coord::CommandBody>{std::move(asked.body), bytes});
      group_.Propose(trip.question.context, std::move(asked), trip.Answerer());
    };
    const std::shared_ptr<const coord::CommandBody> body(trip.question.body, &trip.question.body->body);
    group_.Read(trip.question.context, coord::SizeQuery{body}, weighed);
  };
  small_proposals_.Begin({std::move(context), std::make_shared<coord::Command>(std::move(command))}, std::move(done),
                         ask);
}

}  // namespace quorate::edge
