#include "frontend/etcd/kv/operation_count.h"

#include <google/protobuf/io/coded_stream.h>
#include <google/protobuf/wire_format_lite.h>

#include <algorithm>
#include <array>
#include <cstdint>
#include <numeric>
#include <span>
#include <vector>

#include "coord/kv/types.h"
#include "etcd/rpc.pb.h"

namespace quorate::frontend::etcd {
namespace {

using google::protobuf::internal::WireFormatLite;

constexpr std::size_t kUncountedTxnBytesMax = 4 << 10;  // A smaller request is cheap to parse, whatever it holds.
constexpr std::size_t kNestedOperationsMax = 32'768;    // Over all levels.

// Calls visit(field number, bytes) for each length-delimited field, up to the first malformed one.
void ForEachMessageField(std::string_view message, const auto& visit) {
  google::protobuf::io::CodedInputStream in(reinterpret_cast<const std::uint8_t*>(message.data()),
                                            static_cast<int>(message.size()));
  for (std::uint32_t tag = in.ReadTag(); tag != 0; tag = in.ReadTag()) {
    if (WireFormatLite::GetTagWireType(tag) != WireFormatLite::WIRETYPE_LENGTH_DELIMITED) {
      if (!WireFormatLite::SkipField(&in, tag)) return;
      continue;
    }

    int size = 0;
    if (!in.ReadVarintSizeAsInt(&size)) return;
    const int begin = in.CurrentPosition();
    if (!in.Skip(size)) return;
    visit(WireFormatLite::GetTagFieldNumber(tag), message.substr(begin, size));
  }
}

// Protobuf merges the repetitions of a nested message, so one transaction may come in several pieces.
bool ExceedsOperationBudget(std::span<const std::string_view> pieces, std::size_t budget, std::size_t depth,
                            std::size_t* total_left) {
  using Fields = etcdserverpb::TxnRequest;
  std::array<std::size_t, Fields::kFailureFieldNumber + 1> counts{};
  for (const std::string_view piece : pieces) {
    ForEachMessageField(piece, [&counts](int field, std::string_view) {
      if (field >= Fields::kCompareFieldNumber && field <= Fields::kFailureFieldNumber) ++counts.at(field);
    });
  }
  const std::size_t used = std::ranges::max(counts);
  if (used > budget || depth > coord::kTxnDepthMax) return true;

  const std::size_t total = std::reduce(counts.begin(), counts.end());
  if (total > *total_left) return true;
  *total_left -= total;

  bool exceeds = false;
  const auto check_operation = [&](int field, std::string_view operation) {
    if (exceeds || (field != Fields::kSuccessFieldNumber && field != Fields::kFailureFieldNumber)) return;

    std::vector<std::string_view> nested;
    ForEachMessageField(operation, [&nested](int kind, std::string_view request) {
      if (kind == etcdserverpb::RequestOp::kRequestTxnFieldNumber && !request.empty()) nested.push_back(request);
    });
    exceeds = !nested.empty() && ExceedsOperationBudget(nested, budget - used, depth + 1, total_left);
  };
  for (const std::string_view piece : pieces) ForEachMessageField(piece, check_operation);
  return exceeds;
}

}  // namespace

bool HasTooManyOperations(std::string_view encoded_txn, std::size_t operations_max) {
  std::size_t total_left = std::max(kNestedOperationsMax, 3 * operations_max);  // A transaction has three lists.
  return encoded_txn.size() > kUncountedTxnBytesMax &&
         ExceedsOperationBudget({&encoded_txn, 1}, operations_max, 1, &total_left);
}

}  // namespace quorate::frontend::etcd
