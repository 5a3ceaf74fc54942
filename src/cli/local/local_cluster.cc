#include "cli/local/local_cluster.h"

#include <arpa/inet.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <boost/asio/io_context.hpp>
#include <cerrno>
#include <chrono>
#include <csignal>
#include <cstdio>
#include <cstring>
#include <filesystem>

#include "base/crash/crash_report.h"
#include "base/text.h"
#include "cli/common/action.h"
#include "client/retry.h"
#include "env/posix/listen_sockets.h"
#include "node/process/parent_exit.h"
#include "toolkit/blocking_http.h"
#include "toolkit/interrupt.h"

namespace quorate::cli {
namespace {

// Each node has three consecutive ports: etcd, peer and admin.
constexpr int kDefaultEtcdPort = 2379;
constexpr int kEtcdPortStep = 100;
constexpr int kPortRangeStep = 1000;  // Between the ranges that are tried if the default ports are taken.
constexpr int kPortRangesTried = 40;
// With a step of 100, the second node's Consul port would be the first node's DNS port.
constexpr int kOptionalPortStep = 10;
constexpr int kPortMax = 65'535;

constexpr auto kHealthPollInterval = std::chrono::milliseconds(50);
constexpr auto kHealthTimeout = std::chrono::seconds(60);

bool PortIsFree(const std::string& host, int port, bool also_for_udp = false) {
  if (port > kPortMax) return false;
  boost::asio::io_context context;
  const auto number = static_cast<std::uint16_t>(port);
  return env::ListenOnTcp(context, host, number).ok() && (!also_for_udp || env::BindUdp(context, host, number).ok());
}

bool UsesPort(const LocalNode& node, int port) {
  return (port >= node.etcd_port && port <= node.admin_port) || port == node.zookeeper_port ||
         port == node.consul_port || port == node.dns_port;
}

// On a full disk, the nodes cannot write the cause to their logs.
std::string DescribeStartFailure(const std::string& directory) {
  constexpr std::uintmax_t kLogSegmentBytes = 16 << 20;
  std::error_code error;
  const std::uintmax_t free_bytes = std::filesystem::space(directory, error).available;
  const bool full = !error && free_bytes < kLogSegmentBytes;
  return std::string(full ? ", and the disk is full" : "") + "; see the logs in " + directory;
}

}  // namespace

LocalCluster::~LocalCluster() {
  for (std::size_t i = 0; i < nodes_.size(); ++i) {
    Signal(i, options_.disposable ? SIGKILL : SIGTERM);
    Signal(i, SIGCONT);  // A paused node would never handle SIGTERM.
  }
  for (const LocalNode& node : nodes_) {
    while (node.pid > 0 && ::waitpid(node.pid, nullptr, 0) < 0 && errno == EINTR) continue;
  }
}

Status LocalCluster::Start() {
  RETURN_IF_ERROR(PlanNodes());
  if (::mkdir(options_.directory.c_str(), 0755) != 0 && errno != EEXIST)
    return Status::Internal("cannot create " + options_.directory + ": " + std::strerror(errno));
  for (LocalNode& node : nodes_) Spawn(&node);
  return WaitUntilHealthy();
}

Result<int> LocalCluster::FindEtcdPort() const {
  const int first = options_.etcd_port != 0 ? options_.etcd_port : kDefaultEtcdPort;
  int taken = 0;
  for (int range = 0; range < (options_.etcd_port != 0 ? 1 : kPortRangesTried); ++range) {
    const int base = first + range * kPortRangeStep;
    taken = 0;
    for (int i = 0; i < 3 * options_.nodes && taken == 0; ++i) {
      const int port = base + i / 3 * kEtcdPortStep + i % 3;
      if (!PortIsFree(options_.host, port)) taken = port;
    }
    if (taken == 0) return base;
  }
  return Status::FailedPrecondition(options_.etcd_port != 0
                                        ? "the cluster needs port " + std::to_string(taken) + ", which is not available"
                                        : "no free ports from " + std::to_string(first) + " up");
}

Status LocalCluster::PlanNodes() {
  ASSIGN_OR_RETURN(const int first_port, FindEtcdPort());
  std::string members;
  for (int i = 0; i < options_.nodes; ++i) {
    LocalNode& node = nodes_.emplace_back();
    node.name = "n" + std::to_string(i + 1);
    node.etcd_port = first_port + i * kEtcdPortStep;
    node.peer_port = node.etcd_port + 1;
    node.admin_port = node.etcd_port + 2;
    members += (i == 0 ? "" : ",") + node.name + "=" + Address(node.peer_port);
  }
  for (std::size_t i = 0; i < nodes_.size(); ++i) {
    LocalNode& node = nodes_[i];
    node.command = {SelfPath(), "serve", "--insecure"};
    const auto add_flag = [&node](const char* flag, const std::string& value) {
      if (!value.empty()) node.command.insert(node.command.end(), {flag, value});
    };
    add_flag("--name", node.name);
    add_flag("--data-dir", options_.directory + "/" + node.name);
    add_flag("--protocol", options_.protocol);
    add_flag("--initial-cluster", members);
    add_flag("--listen-etcd", Address(node.etcd_port));
    add_flag("--listen-admin", Address(node.admin_port));
    if (std::getenv("QUORATE_JOURNAL") == nullptr) add_flag("--journal", "all");
    add_flag("--databases", options_.databases);
    node.zookeeper_port = AddOptionalPort(i, "ZooKeeper", "--listen-zookeeper", options_.zookeeper_port);
    node.consul_port = AddOptionalPort(i, "Consul", "--listen-consul", options_.consul_port);
    node.dns_port = AddOptionalPort(i, "DNS", "--listen-dns", options_.dns_port);
  }
  return Status::Ok();
}

int LocalCluster::AddOptionalPort(std::size_t index, const char* protocol, const char* flag, int first_port) {
  if (first_port == 0) return 0;
  LocalNode& node = nodes_[index];
  const int port = first_port + static_cast<int>(index) * kOptionalPortStep;
  const bool needs_udp = std::string_view(protocol) == "DNS";
  if (std::ranges::any_of(nodes_, [port](const LocalNode& other) { return UsesPort(other, port); }) ||
      !PortIsFree(options_.host, port, needs_udp)) {
    std::fprintf(stderr, "Port %d is not available, so %s does not serve %s.\n", port, node.name.c_str(), protocol);
    return 0;
  }
  node.command.insert(node.command.end(), {flag, Address(port)});
  return port;
}

void LocalCluster::Spawn(LocalNode* node) const {
  // Other threads may exist, so the child must not allocate memory before exec.
  std::vector<char*> arguments, variables;
  for (std::string& word : node->command) arguments.push_back(word.data());
  arguments.push_back(nullptr);
  for (char** variable = environ; *variable != nullptr; ++variable) {
    const std::string_view entry = *variable;
    const bool is_setting = entry.starts_with("QUORATE_") && !entry.starts_with(kCrashLogVariable);
    if (!options_.disposable || !is_setting) variables.push_back(*variable);
  }
  variables.push_back(nullptr);
  const std::string log_path = LogPath(*node);
  const pid_t parent = ::getpid();

  node->pid = ::fork();
  if (node->pid != 0) return;
  if (!server::SignalOnParentExit(parent, options_.disposable ? SIGKILL : SIGTERM)) ::_exit(0);
  ::setpgid(0, 0);  // Ctrl-C then reaches only the parent, which stops the nodes.
  const int log = ::open(log_path.c_str(), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0644);
  if (log >= 0) {
    ::dup2(log, STDOUT_FILENO);
    ::dup2(log, STDERR_FILENO);
  }
  ::execve(arguments[0], arguments.data(), variables.data());
  ::_exit(127);
}

Status LocalCluster::WaitUntilHealthy() {
  const auto is_healthy = [this](const LocalNode& node) {
    const Result<net::HttpReply> reply = SendHttp(EndpointAt(node.etcd_port), {"GET", "/health", ""}, 2);
    return reply.ok() && reply->status == 200;
  };
  client::Retry retry({.pause = kHealthPollInterval, .timeout = kHealthTimeout});
  while (!std::ranges::all_of(nodes_, is_healthy)) {
    if (Interrupted() != 0) return {StatusCode::kCancelled, "interrupted"};
    ReportExits();
    const bool all_running = std::ranges::all_of(nodes_, [](const LocalNode& node) { return node.pid > 0; });
    if (!all_running || !retry.Pause())
      return Status::Unavailable("the cluster did not become healthy" + DescribeStartFailure(options_.directory));
  }
  return Status::Ok();
}

bool LocalCluster::ReportExits() {
  bool any_running = false;
  for (LocalNode& node : nodes_) {
    if (int status = 0; node.pid > 0 && ::waitpid(node.pid, &status, WNOHANG) == node.pid) {
      node.pid = -1;
      const std::string cause = WIFSIGNALED(status) ? "was killed by signal " + std::to_string(WTERMSIG(status))
                                                    : "exited with status " + std::to_string(WEXITSTATUS(status));
      std::string command;
      for (const std::string& word : node.command) command += (command.empty() ? "" : " ") + ShellQuote(word);
      std::fprintf(stderr, "%s %s; its log is %s. To start it again:\n  %s\n", node.name.c_str(), cause.c_str(),
                   LogPath(node).c_str(), command.c_str());
    }
    any_running = any_running || node.pid > 0;
  }
  return any_running;
}

void LocalCluster::Signal(std::size_t node, int signal) const {
  if (nodes_[node].pid > 0) ::kill(nodes_[node].pid, signal);
}

void LocalCluster::Kill(std::size_t node) {
  Signal(node, SIGKILL);
  const pid_t pid = std::exchange(nodes_[node].pid, -1);
  while (pid > 0 && ::waitpid(pid, nullptr, 0) < 0 && errno == EINTR) continue;
}

Status LocalCluster::Restart(std::size_t node) {
  Spawn(&nodes_[node]);
  return WaitUntilHealthy();
}

}  // namespace quorate::cli
