// The errors that the etcd frontend itself gives. Clients match on the text, so each is etcd's to the letter; those
// without an etcd equal say what is missing. Everything else comes from coord/ and the backend with etcd's text
// already. Thread rule: plain functions.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "base/result.h"
#include "net/http/grpc_server.h"

namespace quorate::frontend::etcd {

Status RequestTooLarge();
Status TooManyRequests();
Status NoLeader();
// Ends a stream that does not require a leader. etcd's client would give up after NoLeader, but reconnects after this.
Status MemberDegraded();
Status ServerStopped();
Status NotSupportedForLearner(const net::ServerCall& call);
Status PermissionNotGiven();
Status UserWithoutPassword();
// Of a request that failed: whether it may have been executed all the same. Nothing: the code says so (a refusal), or
// nobody can say.
std::optional<bool> MayHaveRun(const Status& failed);
// Marks the refusal of a call that has not begun, so that MayHaveRun returns false for it.
Status WithoutEffect(const Status& refusal);
// Whether it can be hashed.
Status CheckPassword(std::string_view password);
Status BadMemberUrls();

// What grpc-go answers when a message is not what the method takes.
Status MalformedRequest(std::string_view type_name);
Status MissingRequest();
// A method or a part of one that this server does not have (yet): `what` is a sentence for the person at etcdctl.
Status NotAvailable(std::string_view what);

// Ends the call with `status`. If that is the refusal by a limit, also counts it (base/limits/refusals.h).
void FinishCall(net::ServerCall& call, const Status& status);

}  // namespace quorate::frontend::etcd
