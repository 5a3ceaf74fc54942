// LocalCluster runs a cluster on this machine, with one `quorate serve` process per node, so that a node can be killed
// or paused like a real one. The processes never outlive this object or this process.
//
// Use it only on the main thread: the kernel ends a node when the thread that started it exits.
#pragma once

#include <sys/types.h>

#include <string>
#include <vector>

#include "base/result.h"
#include "client/endpoint.h"

namespace quorate::cli {

struct LocalClusterOptions {
  int nodes = 3;
  std::string protocol = "raft";
  std::string directory = "quorate.local";  // Holds each node's data directory and log.
  std::string host = "127.0.0.1";           // A loopback address.
  // The ports of the first node. If `etcd_port` is 0, the first free range from 2379 up is used. For the other ports, 0
  // disables the protocol.
  int etcd_port = 0;
  int zookeeper_port = 0;
  int consul_port = 0;
  int dns_port = 0;
  std::string databases = {};  // The file for `quorate serve --databases`, or empty.
  // If true, the nodes ignore QUORATE_* variables, and are killed instead of stopped cleanly.
  bool disposable = false;
};

struct LocalNode {
  std::string name;
  int etcd_port = 0;
  int peer_port = 0;
  int admin_port = 0;
  // These are 0 if the protocol is disabled or the port was taken.
  int zookeeper_port = 0;
  int consul_port = 0;
  int dns_port = 0;
  pid_t pid = -1;  // -1 if the node is not running.
  std::vector<std::string> command;
};

class LocalCluster {
 public:
  explicit LocalCluster(LocalClusterOptions options) : options_(std::move(options)) {}
  LocalCluster(const LocalCluster&) = delete;
  LocalCluster& operator=(const LocalCluster&) = delete;
  ~LocalCluster();

  // Starts all nodes, and waits until they are healthy. If a ZooKeeper, Consul or DNS port is taken, says so on
  // standard error and starts that node without it. Returns CANCELLED after Ctrl-C (see interrupt.h).
  Status Start();
  // Reports the nodes that have exited on standard error. Returns whether any node is still running.
  bool ReportExits();

  void Signal(std::size_t node, int signal) const;
  void Kill(std::size_t node);       // Sends SIGKILL, and waits for the process to end.
  Status Restart(std::size_t node);  // Starts a killed node, and waits until all nodes are healthy.

  const std::vector<LocalNode>& nodes() const { return nodes_; }
  std::string Address(int port) const { return options_.host + ":" + std::to_string(port); }
  client::Endpoint EndpointAt(int port) const { return {options_.host, static_cast<std::uint16_t>(port)}; }

 private:
  Status PlanNodes();
  Result<int> FindEtcdPort() const;
  // Returns the port of node `index` for one of the optional protocols, or 0, and adds `flag` to its command.
  int AddOptionalPort(std::size_t index, const char* protocol, const char* flag, int first_port);
  void Spawn(LocalNode* node) const;
  Status WaitUntilHealthy();
  std::string LogPath(const LocalNode& node) const { return options_.directory + "/" + node.name + ".log"; }

  const LocalClusterOptions options_;
  std::vector<LocalNode> nodes_;
};

}  // namespace quorate::cli
