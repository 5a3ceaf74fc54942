// The messages between a node that has no identity yet (inquiry.h) and the members that it asks (join_handler.h). Each
// connection to a peer port carries one question and one answer, in place of the handshake (env/posix/peer_frame.h).
//
// Every message begins with a format version. The decoders accept any bytes, and return nullopt for garbage.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/ids.h"
#include "lifecycle/member.h"

namespace quorate::server {

struct JoinRequest {
  std::string name;
  HostPort peer;  // Where the cluster would reach the node.
  std::string protocol;
  std::uint32_t feature_level = 0;  // The highest that its build knows.
};
struct JoinAnswer {
  std::string refusal;   // Empty if the node is admitted.
  bool unknown = false;  // The reason is that the asked member knows no member at this address.
  ClusterId cluster;
  std::string token;
  ReplicaId self;
  std::vector<Member> members;  // Including the new one.
};
std::string EncodeJoinRequest(const JoinRequest& request);
std::optional<JoinRequest> DecodeJoinRequest(std::string_view input);
std::string EncodeJoinAnswer(const JoinAnswer& answer);
std::optional<JoinAnswer> DecodeJoinAnswer(std::string_view input);

// The question of a node whose directory may be empty because it was lost.
struct Claim {
  JoinRequest who;
  std::string token;
  // If set, the node asks whether this identity, which its flags would found, has been used. Otherwise it asks to
  // replace the member that has its name and address.
  ClusterId cluster;
  ReplicaId founder;
};
enum class Standing : std::uint8_t {
  kNone = 0,          // Nothing is known against the founder, or no member is being replaced.
  kBegun = 1,         // The cluster exists already, so the node must join it.
  kReplacing = 2,     // The former member is being replaced, so the node should ask again.
  kReplaced = 3,      // Only for a LossReport (loss_report.h): the cluster no longer counts on that member.
  kOtherCluster = 4,  // The asked node has the data of a cluster that does not know the founder.
};
std::string EncodeClaim(const Claim& claim);
std::optional<Claim> DecodeClaim(std::string_view input);
std::string EncodeStanding(Standing standing);
std::optional<Standing> DecodeStanding(std::string_view input);

}  // namespace quorate::server
