// Implements `quorate local`, which runs a LocalCluster in the foreground.
#include <CLI/CLI.hpp>
#include <chrono>
#include <cstdio>
#include <memory>
#include <string>

#include "cli/local/commands.h"
#include "cli/local/local_cluster.h"
#include "client/retry.h"
#include "toolkit/connection.h"
#include "toolkit/interrupt.h"
#include "toolkit/json.h"
#include "toolkit/output.h"
#include "toolkit/program_name.h"

namespace quorate::cli {
namespace {

struct LocalArguments {
  LocalClusterOptions cluster;
  bool all_protocols = false;
  bool json = false;
};

struct OptionalProtocol {
  const char* name;
  const char* key;  // In the JSON output, and in the flag --KEY-port.
  int usual_port;
  int LocalClusterOptions::*first_port;
  int LocalNode::*port;
};
constexpr OptionalProtocol kOptionalProtocols[] = {
    {"ZooKeeper", "zookeeper", 2181, &LocalClusterOptions::zookeeper_port, &LocalNode::zookeeper_port},
    {"Consul", "consul", 8500, &LocalClusterOptions::consul_port, &LocalNode::consul_port},
    {"DNS", "dns", 8600, &LocalClusterOptions::dns_port, &LocalNode::dns_port}};

std::string LocalNodeJson(const LocalCluster& cluster, const LocalNode& node) {
  JsonObject line;
  line.Add("name", node.name).Add("pid", node.pid).Add("etcd", cluster.Address(node.etcd_port));
  line.Add("admin", cluster.Address(node.admin_port)).Add("peer", cluster.Address(node.peer_port));
  for (const OptionalProtocol& protocol : kOptionalProtocols) {
    if (node.*protocol.port != 0) line.Add(protocol.key, cluster.Address(node.*protocol.port));
  }
  return line.Line();
}

std::string LocalNodeText(const LocalCluster& cluster, const LocalNode& node) {
  std::string text = "  " + node.name + "  etcd " + cluster.Address(node.etcd_port) + "  console http://" +
                     cluster.Address(node.admin_port) + "/  pid " + std::to_string(node.pid);
  std::string others;
  for (const OptionalProtocol& protocol : kOptionalProtocols) {
    if (node.*protocol.port != 0)
      others += std::string("  ") + protocol.name + " " + cluster.Address(node.*protocol.port);
  }
  return others.empty() ? text : text + "\n    " + others;
}

// Returns the port of the first node that serves the protocol, or 0.
int FirstOpenPort(const LocalCluster& cluster, int LocalNode::*port) {
  for (const LocalNode& node : cluster.nodes()) {
    if (node.*port != 0) return node.*port;
  }
  return 0;
}

std::string SuggestedCommands(const LocalCluster& cluster) {
  std::string endpoints;
  for (const LocalNode& node : cluster.nodes())
    endpoints += (endpoints.empty() ? "" : ",") + cluster.Address(node.etcd_port);
  std::string text =
      "  export ETCDCTL_API=3 QUORATE_ENDPOINTS=" + endpoints +
      "\n  quorate put greeting hello    # or: etcdctl --endpoints=$QUORATE_ENDPOINTS put greeting hello\n"
      "  quorate get greeting\n";
  if (const int port = FirstOpenPort(cluster, &LocalNode::zookeeper_port); port != 0)
    text += "  quorate znode create /greeting hello --servers " + cluster.Address(port) + "\n";
  if (const int port = FirstOpenPort(cluster, &LocalNode::consul_port); port != 0)
    text += "  curl -X PUT -d hello http://" + cluster.Address(port) + "/v1/kv/greeting\n";
  if (const int port = FirstOpenPort(cluster, &LocalNode::dns_port); port != 0)
    text += "  dig @127.0.0.1 -p " + std::to_string(port) + " consul.service.consul\n";
  return text + "  quorate status\n  kill -9 " + std::to_string(cluster.nodes().front().pid) +
         "    # and go on writing\n  quorate demo    # shows failover, fencing and transactions\n";
}

void PrintLocalCluster(const LocalArguments& arguments, const LocalCluster& cluster) {
  if (arguments.json) {
    for (const LocalNode& node : cluster.nodes()) PrintLine(LocalNodeJson(cluster, node));
    return;
  }
  PrintLine(std::to_string(cluster.nodes().size()) + " nodes are up (" + arguments.cluster.protocol +
            "), data and logs in " + arguments.cluster.directory + "\n");
  for (const LocalNode& node : cluster.nodes()) PrintLine(LocalNodeText(cluster, node));
  PrintLine("\nTry in another terminal:\n" + WithProgramName(SuggestedCommands(cluster)) + "Ctrl-C stops them all." +
            (arguments.all_protocols ? "" : " Add --all-protocols to serve ZooKeeper, Consul and DNS too."));
}

// NOLINTNEXTLINE(performance-unnecessary-value-param): The check misses the write through a member pointer.
int RunLocal(LocalArguments arguments) {
  for (const OptionalProtocol& protocol : kOptionalProtocols) {
    int& port = arguments.cluster.*protocol.first_port;
    if (arguments.all_protocols && port == 0) port = protocol.usual_port;
  }
  CatchInterrupts();
  LocalCluster cluster(arguments.cluster);
  const Status started = cluster.Start();
  if (Interrupted() != 0) return kExitGood;
  if (!started.ok()) return FailToRun("local", started.message());
  PrintLocalCluster(arguments, cluster);
  std::fflush(stdout);
  client::Retry poll({.pause = std::chrono::milliseconds(200), .stop = Interrupted});
  poll.Until([&cluster] { return !cluster.ReportExits(); });
  return kExitGood;
}

}  // namespace

void AddLocal(CLI::App& app, Action* action) {
  auto arguments = std::make_shared<LocalArguments>();
  LocalClusterOptions& cluster = arguments->cluster;
  CLI::App* local = app.add_subcommand("local", "Run a whole cluster on this machine, in the foreground.");
  local->add_option("--nodes", cluster.nodes, "number of nodes")
      ->check(CLI::IsMember({1, 3, 5}))
      ->capture_default_str();
  local->add_option("--protocol", cluster.protocol, "consensus protocol: raft, paxos or zab; cannot be changed later")
      ->capture_default_str();
  local->add_option("--dir", cluster.directory, "directory for data and logs; kept between runs")
      ->capture_default_str();
  local->add_flag("--all-protocols", arguments->all_protocols,
                  "also serve ZooKeeper, Consul and DNS, on their usual ports");
  const CLI::Range ports(1, 65'535);
  local
      ->add_option("--etcd-port", cluster.etcd_port,
                   "etcd port of the first node; its peer and admin ports follow, and each further node adds 100 "
                   "(default: 2379 if free)")
      ->check(ports);
  for (const OptionalProtocol& protocol : kOptionalProtocols) {
    local
        ->add_option(
            std::string("--") + protocol.key + "-port", cluster.*protocol.first_port,
            std::string("serve ") + protocol.name + " on this port of the first node; each further node adds 10")
        ->check(ports);
  }
  local->add_option("--databases", cluster.databases, "file that lists the SQL databases used in transactions");
  local->add_flag("--json", arguments->json,
                  "print one line with the name, pid and addresses of each node once healthy");
  local->callback([arguments, action] { *action = [arguments] { return RunLocal(*arguments); }; });
}

}  // namespace quorate::cli
