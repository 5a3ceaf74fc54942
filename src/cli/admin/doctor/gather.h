// Gathers the facts for `quorate doctor` by querying members and reading local files. The functions block, and each
// address is probed on its own thread. They write nothing, and they contact only hosts that are named by the user, by
// the local member's files or by the member table.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "cli/admin/doctor/facts.h"
#include "toolkit/connection.h"

namespace quorate::cli::doctor {

// Fetches health reports in two rounds: first from `user_urls` and `local_urls` (the local member's), then from the
// members that those reports list and that have not responded yet. `connection` supplies the TLS files and the timeout
// of each round.
std::vector<ProbeResult> ProbeMembers(const std::vector<std::string>& user_urls,
                                      const std::vector<std::string>& local_urls,
                                      const ConnectionArguments& connection);
// Probes guessed client ports and appends the results to `probes`. A data directory records only peer addresses, and
// the client port is usually one below the peer port. Responses from other clusters or unknown servers are dropped.
void ProbeDefaultClientPorts(const LocalMember& local, const ConnectionArguments& connection,
                             std::vector<ProbeResult>* probes);
// Tries to connect to the peer port of every other member, and records the results in `local->report.members`.
void ProbePeerPorts(double timeout_seconds, LocalMember* local);

// Reports errors in the value that it returns.
LocalMember ReadDataDirectory(const std::string& path);

// Returns the findings for all spaces, or only for the space that `connection` selects. If the space list cannot be
// fetched, the result is a single note. Fails if the selected space does not exist. The list comes from
// `connection` if that is an admin socket, and otherwise from a member that responded to a probe. Also fills in
// facts.serving_spaces.
Result<health::Findings> DiagnoseSpaces(Facts& facts, ConnectionArguments connection);
// Adds the largest prefixes to the findings about quotas. Only root may see them, so health reports lack them.
void NameLargestPrefixes(const Facts& facts, health::Findings* findings);
// Adds the busiest spaces to the findings about CPU time. Only root may see them too.
void NameBusiestSpaces(const Facts& facts, health::Findings* findings);

}  // namespace quorate::cli::doctor
