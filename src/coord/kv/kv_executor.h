// KvExecutor: executes the kv model's commands on etcd's keyspace.
//
// Owned by Machine. Thread rule: the owner's thread. Each Execute is in two steps: everything that can be refused is
// refused before the first write, then it runs and cannot fail. On success a transaction is open on the
// timeline, and the caller commits it; on failure none is.
//
// Within a transaction (etcd's rules): all compares, nested ones too, look at the state before it; operations see what
// earlier ones of the same transaction wrote; a range's revision is checked against the state before it.
#pragma once

#include <cstddef>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "coord/kv/types.h"
#include "coord/session/sessions.h"
#include "store/timeline.h"

namespace quorate::coord {

struct Envelope;
struct Execution;
class Fencing;
struct State;
struct WriteSet;

class KvExecutor {
 public:
  KvExecutor(store::Timeline& timeline, Sessions& sessions, Fencing& fencing, bool limits_reads)
      : timeline_(timeline),
        keys_(timeline.keyspace(store::Model::kEtcd)),
        sessions_(sessions),
        fencing_(fencing),
        limits_reads_(limits_reads) {}

  Result<PutResponse> Execute(const PutRequest& request, const Execution& run);
  Result<DeleteRangeResponse> Execute(const DeleteRangeRequest& request, const Execution& run);
  Result<TxnResponse> Execute(const TxnRequest& request, const Execution& run);

  // Notes in `reads` what Execute would have to read from the engine. Nothing noted: it is all in memory. What it notes
  // may depend on what is already there: ask again once it is loaded.
  void Need(const PutRequest& request, store::ReadSet* reads) const;
  void Need(const DeleteRangeRequest& request, store::ReadSet* reads) const;
  void Need(const TxnRequest& request, store::ReadSet* reads) const;

 private:
  // The branches that the compares chose, of a transaction and of those nested in the chosen branches, in the order in
  // which a walk meets them.
  using Path = std::vector<bool>;

  template <class Request>
  Status CheckReadLimit(const Request& request) const;
  void Choose(const TxnRequest& request, Path* path, store::ReadSet* reads) const;
  struct EarlierWrites;
  void Need(const TxnRequest& request, const Path& path, std::size_t* at, EarlierWrites* earlier, store::ReadSet* reads,
            store::ReadBudget* budget) const;
  void Need(const RangeRequest& request, const EarlierWrites& earlier, store::ReadSet* reads,
            store::ReadBudget* budget) const;
  Status Validate(const PutRequest& request, const State& state) const;
  Status Validate(const TxnRequest& request, const Path& path, std::size_t* at, const State& state) const;
  void GatherWrites(const TxnRequest& request, const Path& path, std::size_t* at, WriteSet* writes) const;
  Status AdmitWrite(const Envelope& envelope, std::string_view key, std::string_view end);

  PutResponse Run(const PutRequest& request);
  DeleteRangeResponse Run(const DeleteRangeRequest& request);
  RangeResponse Run(const RangeRequest& request, store::ReadBudget* budget) const;
  TxnResponse Run(const TxnRequest& request, const Path& path, std::size_t* at, store::ReadBudget* budget);

  bool Delete(std::string_view key);
  void RunFirstOp(const std::vector<RequestOp>& ops, const State& state);  // of a seeded bug

  store::Timeline& timeline_;
  store::Keyspace& keys_;
  Sessions& sessions_;
  Fencing& fencing_;
  const bool limits_reads_;
};

// A command brings no more than this of the keyspace into memory: values that it compares, ranges that it reads,
// previous values that it answers with. Sizes are in the index of every member, so all refuse the same commands.
inline constexpr std::uint64_t kReadBytesMax = 64 << 20;
Status CheckReadBytes(const store::Keyspace& keys, const PutRequest& request);
Status CheckReadBytes(const store::Keyspace& keys, const DeleteRangeRequest& request);
Status CheckReadBytes(const store::Keyspace& keys, const TxnRequest& request);
// What that is judged by.
std::uint64_t ReadBytes(const store::Keyspace& keys, const PutRequest& request, store::SizePrecision precision);
std::uint64_t ReadBytes(const store::Keyspace& keys, const DeleteRangeRequest& request, store::SizePrecision precision);
std::uint64_t ReadBytes(const store::Keyspace& keys, const RangeRequest& request, store::SizePrecision precision);
std::uint64_t ReadBytes(const store::Keyspace& keys, const TxnRequest& request, store::SizePrecision precision);

}  // namespace quorate::coord
