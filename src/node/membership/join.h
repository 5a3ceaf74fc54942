// Asks the peer ports of a cluster for this node's identity, over blocking connections. lifecycle/inquiry.h chooses the
// questions. The functions block, and are meant for a node's start.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/ids.h"
#include "base/result.h"
#include "coord/cluster/types.h"
#include "lifecycle/inquiry.h"
#include "node/config/config.h"

namespace quorate::server {

// The members that the data directory has, as the table would have them.
std::vector<coord::MemberInfo> InfosOf(const ServeConfig& config);

// Returns the options of an Inquiry by this node. They refer to `config`.
Inquiry::Options InquiryOptionsOf(const ServeConfig& config, Inquiry::Goal goal);
// Sends the questions of one round, and returns the step that ends it. `tls` may be null.
Inquiry::Step RunRound(Inquiry& inquiry, std::vector<HostPort> peers, env::TlsContext* tls);

// Joins through config->join, or without that list asks the other founders whether to found. Fills in the identities if
// the node joins. Fails with FAILED_PRECONDITION if the members refuse it, and with INVALID_ARGUMENT if the flags name
// nobody to ask, or no address of this member.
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
