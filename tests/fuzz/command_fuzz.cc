// Commands, as they stand in the log and arrive from other members.
#include "coord/command.h"
#include "fuzz/target.h"

namespace quorate::fuzz {
namespace {

std::optional<coord::Command> Decode(const Bytes& input) {
  Result<coord::Command> command = coord::DecodeCommand(input);
  return command.ok() ? std::optional(*std::move(command)) : std::nullopt;
}
Bytes Encode(const coord::Command& command) {
  return Bytes(coord::EncodeCommand(command));
}

std::string Plain(coord::CommandBody body) {
  if (auto* part = std::get_if<coord::PreparePart>(&body)) part->request = std::make_shared<const coord::TxnRequest>();
  return coord::EncodeCommand({{}, std::move(body)});
}

// One of each kind, with all members as they are by default.
template <std::size_t... kKinds>
void AddPlain(std::index_sequence<kKinds...>, std::vector<std::string>* seeds) {
  (seeds->push_back(Plain(coord::CommandBody(std::in_place_index<kKinds>))), ...);
}

}  // namespace

std::vector<std::string> Seeds() {
  std::vector<std::string> seeds;
  AddPlain(std::make_index_sequence<std::variant_size_v<coord::CommandBody>>(), &seeds);
  coord::PutRequest put;
  put.key = "key";
  put.value = Bytes("value");
  coord::TxnRequest inner;
  inner.failure = {coord::DeleteRangeRequest{"a", "b", true}};
  coord::TxnRequest txn;
  txn.compares.push_back({coord::Compare::Result::kGreater, coord::Compare::Target::kValue, "c", "d", 1, "value"});
  txn.success = {put, coord::RangeRequest{}, std::make_shared<const coord::TxnRequest>(inner)};
  coord::Envelope envelope;
  envelope.principal = "root";
  envelope.fences = {{1, "lock", 9}};
  seeds.push_back(coord::EncodeCommand({envelope, txn}));
  // AdvanceTime in the formats 1 and 2, which only old logs have.
  const std::string old_envelope_and_kind("\1\0\0\0\0\0\0\0\x09", 9);
  seeds.push_back('\1' + std::string(16, '\0') + old_envelope_and_kind);
  seeds.push_back('\2' + std::string(32, '\1') + old_envelope_and_kind);
  return seeds;
}

void Run(std::string_view input) {
  CheckStable(Bytes::Copy(input), Decode, Encode);
}

}  // namespace quorate::fuzz
