// What every client command has in common: --endpoints, --timeout, --json, the client made from them, and the exit
// status of a failure. Called by every command that asks a server. Thread rule: one thread.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/result.h"
#include "client/etcd_client.h"
#include "toolkit/fence_arguments.h"

namespace quorate::cli {

inline constexpr int kExitGood = 0;
inline constexpr int kExitRefused = 1;      // the server or a check said no
inline constexpr int kExitCouldNotRun = 2;  // bad input, or nobody there

// How long a request waits for a rate limit. One large response can use up a limit for a minute.
inline constexpr std::uint64_t kLimitWaitNs = 120'000'000'000;
void ReportWaitForLimit();  // Prints a note, once in the life of the process. Any thread.

struct ConnectionArguments {
  std::string endpoints = "127.0.0.1:2379";
  double timeout_seconds = 5;
  bool patient = false;  // client::ClientOptions::patient
  bool json = false;
  std::string write_out;  // etcdctl's --write-out, where a command knows it (output.h)
  bool hex = false;       // etcdctl's --hex
  std::string cacert;
  std::string cert;
  std::string key;
  bool insecure_skip_verify = false;
  bool insecure_transport = true;  // If false, an endpoint without a scheme uses TLS even without certificates.
  std::string user;                // NAME or NAME:PASSWORD
  std::string password;
  std::string space;
  std::string backup_secret;                    // From --backup-secret-file.
  FenceArguments fence;                         // of the commands that write
  std::string reason;                           // Makes the journal record the writes, with this text.
  std::optional<double> max_staleness_seconds;  // Bounds the age of serializable reads.
  std::size_t max_request_bytes = 0;            // Zero means no limit.
  std::size_t max_response_bytes = 0;           // Zero means no limit.
  std::shared_ptr<const void> admin_socket;     // Keeps the address of an admin socket in `endpoints` valid.

  std::uint64_t timeout_ns() const { return static_cast<std::uint64_t>(timeout_seconds * 1e9); }
};

// Replaces the endpoints with the admin socket in `data_dir`, and drops the credentials, which the socket does not
// need.
void UseAdminSocket(const std::string& data_dir, ConnectionArguments* arguments);

// For a command whose address alone selects the space. Fails if QUORATE_SPACE selects a space other than `default`.
// `address_flag` is the flag that takes the address.
Status RefuseSelectedSpace(const std::string& address_flag);

// A user's password that was not given is asked for.
Result<client::ClientOptions> OptionsOf(const ConnectionArguments& arguments);
Result<std::vector<client::Endpoint>> Endpoints(const ConnectionArguments& arguments);
Result<std::unique_ptr<client::EtcdClient>> MakeClient(const ConnectionArguments& arguments);
// Logs in as the user of `arguments`, once per space, and stores the tokens in `endpoints`. This is for commands that
// open their own connections. Does nothing if there is no user, or if authentication is off. The tokens are never
// renewed.
Status LogIn(const ConnectionArguments& arguments, std::vector<client::Endpoint>* endpoints);

// Called as etcdctl, the program says what went wrong as that does. Set once, before anything is said.
void SpeakAsEtcdctl();
bool SpeaksAsEtcdctl();
// A failure in the words of etcd's own client. What they leave out, why no member was reached, goes to standard error
// before, in the form of that client's log.
std::string EtcdctlWords(const Status& status);

// Says on standard error what went wrong and returns the exit status. Of a call without an answer also which of the
// members that this thread's clients were made for give one (connection_report.h).
int Fail(const std::string& command, const Status& status);
int FailToRun(const std::string& command, const std::string& why);

// True when no member was reached: nothing was asked, so the answer is not the server's.
bool IsNobodyThere(const Status& status);
bool IsAway(const Status& status);  // worth trying again: the request itself was not refused

}  // namespace quorate::cli
