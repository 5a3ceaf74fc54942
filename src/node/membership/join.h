// Joining: how somebody with an empty data directory learns who it is in a running cluster.
//
// It asks the existing members on their peer ports, before it has an id, a log or links: one request and one answer
// per connection, in place of the handshake (env/posix/peer_frame.h). The members answer from the member table, where
// `quorate member add` has entered the newcomer's peer address. Thread rule: AskToJoin blocks, at start; the rest are
// plain functions. All messages begin with a format version and are total: garbage decodes to nothing.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/ids.h"
#include "base/result.h"
#include "coord/cluster/types.h"
#include "node/config/config.h"

namespace quorate::server {

struct JoinRequest {
  std::string name;
  HostPort peer;  // where the cluster would reach it
  std::string protocol;
  std::uint32_t feature_level = 0;  // the highest that its build knows
};
struct JoinAnswer {
  std::string refusal;   // empty: welcome
  bool unknown = false;  // refused because this address is no member's, as far as the asked one knows
  ClusterId cluster;
  std::string token;
  ReplicaId self;
  std::vector<Member> members;  // the newcomer too
};
std::string EncodeJoinRequest(const JoinRequest& request);
std::optional<JoinRequest> DecodeJoinRequest(std::string_view input);
std::string EncodeJoinAnswer(const JoinAnswer& answer);
std::optional<JoinAnswer> DecodeJoinAnswer(std::string_view input);

// The second question, of one whose directory may be empty because it was lost. Builds that do not know it answer with
// what decodes to no Standing.
struct Claim {
  JoinRequest who;
  std::string token;
  // What its flags would begin: it only asks whether that has been done. Both 0: it asks for the place of the member
  // that has its name and address.
  ClusterId cluster;
  ReplicaId founder;
};
enum class Standing : std::uint8_t {
  kNone = 0,          // nothing is known against the founder, or nothing is done about the place
  kBegun = 1,         // the cluster is there already: join it
  kReplacing = 2,     // the place is being made free: ask to join again
  kReplaced = 3,      // Only for a LossReport (loss_report.h): the cluster no longer counts on that member.
  kOtherCluster = 4,  // The asked node has the data of a cluster that does not know the founder.
};
std::string EncodeClaim(const Claim& claim);
std::optional<Claim> DecodeClaim(std::string_view input);
std::string EncodeStanding(Standing standing);
std::optional<Standing> DecodeStanding(std::string_view input);

// What a member knows that is asked.
struct JoinHost {
  ClusterId cluster;
  std::string token;
  std::string protocol;
  std::uint32_t feature_level = 0;  // of the cluster
  std::vector<coord::MemberInfo> members;
};
JoinAnswer AnswerJoin(const JoinRequest& request, const JoinHost& host);

// The members that the data directory has, as the table would have them.
std::vector<coord::MemberInfo> InfosOf(const ServeConfig& config);
// Members of the table as addresses; those that have none that this build can dial are left out.
std::vector<Member> AddressesOf(const std::vector<coord::MemberInfo>& members);

// Asks config->join one after another until one says who this member is, and fills in the identities. Members that do
// not answer are asked again and again; when all who answer refuse, it gives up with their reason
// (FAILED_PRECONDITION), unless it was set back and waits for its replacement in the table
// (node/directory/data_archive.h). INVALID_ARGUMENT: the flags named nobody to ask, or no address of this member.
//
// Without config->join it is one of several first members. It asks the others once, and stays that unless one says that
// the cluster has begun: then it joins, and waits if it has yet to be added. While one of them has the data of
// another cluster, it keeps asking, because a second cluster would answer in that one's place.
//
// If the members do not know this node, `wait_until_added` is called, if set. It may change config->advertise_peer.
Status AskToJoin(ServeConfig* config, const std::function<Status()>& wait_until_added = {});
// The same question, which binds nobody: the answers of those who give one.
Result<std::vector<JoinAnswer>> AskEachOnce(const ServeConfig& config, const std::vector<HostPort>& members);

// Sends `request` to the peer port, and returns the answer undecoded. `tls` may be null. Blocks.
// Returns UNIMPLEMENTED if the peer does not know the request, or cannot answer it yet.
Result<std::string> AskPeer(const HostPort& peer, env::TlsContext* tls, const std::string& request);

// Whether a member's process answers at this peer address, with TLS or without. An empty server is no member. Blocks.
bool AnswersAt(const HostPort& peer);
// Returns true if the address belongs to this host, and its port is free. Blocks.
bool CanListen(const HostPort& address);

}  // namespace quorate::server
