#include "lifecycle/join_messages.h"

#include <utility>

#include "base/codec.h"

namespace quorate::server {
namespace {

constexpr std::uint8_t kVersion = 1;
constexpr std::uint8_t kClaimVersion = 2;

void PutAddress(const HostPort& address, Writer* w) {
  w->PutBytes(address.host);
  w->PutVarint(address.port);
}
HostPort GetAddress(Reader* r) {
  HostPort address;
  address.host = r->GetBytes();
  address.port = static_cast<std::uint16_t>(r->GetVarint());
  return address;
}

}  // namespace

std::string EncodeJoinRequest(const JoinRequest& request) {
  Writer w;
  w.Put8(kVersion);
  w.PutBytes(request.name);
  PutAddress(request.peer, &w);
  w.PutBytes(request.protocol);
  w.PutVarint(request.feature_level);
  return std::move(w).Take();
}

std::optional<JoinRequest> DecodeJoinRequest(std::string_view input) {
  Reader r(input);
  if (r.Get8() != kVersion) return std::nullopt;
  JoinRequest request;
  request.name = r.GetBytes();
  request.peer = GetAddress(&r);
  request.protocol = r.GetBytes();
  request.feature_level = static_cast<std::uint32_t>(r.GetVarint());
  return r.Done() ? std::optional(std::move(request)) : std::nullopt;
}

std::string EncodeJoinAnswer(const JoinAnswer& answer) {
  Writer w;
  w.Put8(kVersion);
  w.PutBytes(answer.refusal);
  w.PutBool(answer.unknown);
  w.Put64(answer.cluster.value);
  w.PutBytes(answer.token);
  w.PutId(answer.self);
  w.PutVarint(answer.members.size());
  for (const Member& member : answer.members) {
    w.PutId(member.id);
    w.PutBytes(member.name);
    PutAddress(member.peer, &w);
  }
  return std::move(w).Take();
}

std::optional<JoinAnswer> DecodeJoinAnswer(std::string_view input) {
  Reader r(input);
  if (r.Get8() != kVersion) return std::nullopt;
  JoinAnswer answer;
  answer.refusal = r.GetBytes();
  answer.unknown = r.GetBool();
  answer.cluster = ClusterId(r.Get64());
  answer.token = r.GetBytes();
  answer.self = r.GetId<ReplicaId>();
  answer.members.resize(r.GetCount(4));
  for (Member& member : answer.members) {
    member.id = r.GetId<ReplicaId>();
    member.name = r.GetBytes();
    member.peer = GetAddress(&r);
  }
  return r.Done() ? std::optional(std::move(answer)) : std::nullopt;
}

std::string EncodeClaim(const Claim& claim) {
  Writer w;
  w.Put8(kClaimVersion);
  w.PutBytes(EncodeJoinRequest(claim.who));
  w.PutBytes(claim.token);
  w.Put64(claim.cluster.value);
  w.PutId(claim.founder);
  return std::move(w).Take();
}

std::optional<Claim> DecodeClaim(std::string_view input) {
  Reader r(input);
  if (r.Get8() != kClaimVersion) return std::nullopt;
  std::optional<JoinRequest> who = DecodeJoinRequest(r.GetBytes());
  if (!who) return std::nullopt;
  Claim claim{*std::move(who), std::string(r.GetBytes()), ClusterId(r.Get64()), r.GetId<ReplicaId>()};
  return r.Done() ? std::optional(std::move(claim)) : std::nullopt;
}

std::string EncodeStanding(Standing standing) {
  return {static_cast<char>(kClaimVersion), static_cast<char>(standing)};
}

std::optional<Standing> DecodeStanding(std::string_view input) {
  for (const Standing standing :
       {Standing::kNone, Standing::kBegun, Standing::kReplacing, Standing::kReplaced, Standing::kOtherCluster}) {
    if (input == EncodeStanding(standing)) return standing;
  }
  return std::nullopt;
}

}  // namespace quorate::server
