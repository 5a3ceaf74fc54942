#include "server/services/cross_space_messages.h"

#include <utility>

#include "coord/checks.h"
#include "coord/space/errors.h"
#include "frontend/etcd/calls/fence_metadata.h"
#include "frontend/etcd/kv/convert.h"

namespace quorate::server {

Result<txn::Part> ParsePart(v1::Part& wire, const NamedGroup& space, std::size_t operations_max) {
  if (wire.space_id() != 0 && wire.space_id() != space.group.value) return coord::errors::SpaceDeleted();
  etcdserverpb::TxnRequest request;
  request.mutable_compare()->Swap(wire.mutable_compare());
  request.mutable_success()->Swap(wire.mutable_success());
  request.mutable_failure()->Swap(wire.mutable_failure());
  txn::Part part{space.name, space.group, frontend::etcd::FromWire(&request)};
  RETURN_IF_ERROR(coord::CheckTxn(part.request, operations_max));
  if (std::cmp_greater(wire.unchanged_size(), operations_max)) return coord::errors::TooManyOps();
  for (const v1::Part::Unchanged& keys : wire.unchanged()) {
    if (keys.key().empty()) return coord::errors::EmptyKey();
    if (keys.since() <= 0)
      return Status::InvalidArgument("quorate: `since` is the revision at which the keys were read");
    part.unchanged.push_back({keys.key(), keys.range_end(), keys.since()});
  }
  if (!wire.fence().empty()) RETURN_IF_ERROR(frontend::etcd::ParseFences(wire.fence(), &part.fences));
  return part;
}

std::string EncodeRunAnswer(txn::TransactionResult answer, const std::vector<NamedGroup>& spaces,
                            std::uint64_t bytes_max) {
  v1::RunResponse wire;
  wire.set_id(answer.id);
  wire.set_succeeded(answer.succeeded);
  wire.set_repeated(answer.repeated);
  std::uint64_t bytes = 0;
  for (std::size_t i = 0; i < answer.parts.size(); ++i) {
    txn::PartResult& part_answer = answer.parts[i];
    v1::PartResponse& part = *wire.add_parts();
    part.set_space(spaces[i].name);
    part.set_space_id(spaces[i].group.value);
    part.set_compares_hold(part_answer.compares_hold);
    part.set_revision(part_answer.revision);
    etcdserverpb::TxnResponse response;
    frontend::etcd::ToWire(coord::TxnResponse{answer.succeeded, std::move(part_answer.responses)}, part_answer.revision,
                           &response);
    bytes += response.ByteSizeLong();
    part.set_responses_lost(part_answer.responses_lost || (bytes_max != 0 && bytes > bytes_max));
    if (!part.responses_lost()) part.mutable_responses()->Swap(response.mutable_responses());
  }
  return wire.SerializeAsString();
}

v1::HeldPart HeldPartToProto(const txn::PreparedPart& part) {
  v1::HeldPart wire;
  wire.set_id(part.id);
  wire.set_space(part.space);
  wire.set_since_ms(part.since_ms);
  wire.set_commit(part.ledger_attempt != 0 ? "databases" : part.classic ? "classic" : "one-round");
  for (const std::string& space : part.spaces) wire.add_spaces(space);
  for (const txn::PreparedPart::Keys& range : part.keys) {
    v1::HeldPart::Keys& keys = *wire.add_keys();
    keys.set_key(range.key);
    keys.set_range_end(range.end);
    keys.set_written(range.written);
  }
  return wire;
}

}  // namespace quorate::server
