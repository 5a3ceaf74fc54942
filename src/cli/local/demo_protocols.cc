// The demo's scenario for the three client protocols.
#include "cli/local/demo.h"
#include "toolkit/blocking_http.h"
#include "toolkit/zookeeper/client.h"

namespace quorate::cli::demo {
namespace {

using ZnodeReply = zookeeper::Client::Reply;

Result<std::unique_ptr<zookeeper::Client>> OpenSession(const LocalCluster& cluster, const LocalNode& node) {
  return zookeeper::Client::Open({{cluster.EndpointAt(node.zookeeper_port)}, "", std::chrono::seconds(10)});
}

Status CreateZnode(const LocalCluster& cluster, const LocalNode& node, const std::string& path,
                   const std::string& data) {
  const auto session = OpenSession(cluster, node);
  RETURN_IF_ERROR(session.status());
  (*session)->BeginRequest(zookeeper::Op::kCreate).Buffer(path).Buffer(data).Acl({}).Int(0);
  ASSIGN_OR_RETURN(const ZnodeReply reply, (*session)->NextReply());
  const bool created = reply.code == zookeeper::Code::kOk || reply.code == zookeeper::Code::kNodeExists;  // A retry.
  return created ? Status::Ok() : Status::Internal("cannot create the znode " + path);
}

Result<std::string> GetZnodeData(const LocalCluster& cluster, const LocalNode& node, const std::string& path) {
  const auto session = OpenSession(cluster, node);
  RETURN_IF_ERROR(session.status());
  (*session)->BeginRequest(zookeeper::Op::kSync).Buffer(path);  // ZooKeeper reads may otherwise be stale.
  RETURN_IF_ERROR((*session)->NextReply().status());
  (*session)->BeginRequest(zookeeper::Op::kGetData).Buffer(path).Bool(false);
  ASSIGN_OR_RETURN(const ZnodeReply reply, (*session)->NextReply());
  if (reply.code != zookeeper::Code::kOk) return Status::NotFound("there is no znode " + path);
  return std::string(zookeeper::JuteReader(reply.body).String());
}

Result<std::string> CallConsul(const LocalCluster& cluster, const LocalNode& node, net::HttpRequest request) {
  ASSIGN_OR_RETURN(net::HttpReply reply, SendHttp(cluster.EndpointAt(node.consul_port), std::move(request), 20));
  if (reply.status != 200) return Status::Unavailable("Consul's port answers " + reply.status_text);
  return std::move(reply.body);
}

}  // namespace

Status ShowProtocols(Demo& demo) {
  RETURN_IF_ERROR(demo.UseCluster());
  const LocalCluster& cluster = demo.cluster();
  const LocalNode &writer = cluster.nodes()[0], &reader = cluster.nodes()[1];
  Narrate("Three clients write the name \"greeting\" to node n1, each in its own protocol.");
  RETURN_IF_ERROR(PutKey(*demo.Connect(0), "greeting", "hello from etcd"));
  RETURN_IF_ERROR(Retry([&] { return CreateZnode(cluster, writer, "/greeting", "hello from ZooKeeper"); }));
  RETURN_IF_ERROR(Retry([&] {
    return CallConsul(cluster, writer, {"PUT", "/v1/kv/greeting", "hello from Consul"}).status();
  }));

  Narrate("They read it back from node n2:");
  ASSIGN_OR_RETURN(const mvccpb::KeyValue key, GetKey(*demo.Connect(1), "greeting"));
  Narrate("  etcd       get greeting         " + key.value());
  ASSIGN_OR_RETURN(const std::string znode, GetZnodeData(cluster, reader, "/greeting"));
  Narrate("  ZooKeeper  getData /greeting    " + znode);
  ASSIGN_OR_RETURN(const std::string entry, CallConsul(cluster, reader, {"GET", "/v1/kv/greeting?raw&consistent", ""}));
  Narrate("  Consul     GET /v1/kv/greeting  " + entry);
  return Confirm(key.value() == "hello from etcd" && znode == "hello from ZooKeeper" && entry == "hello from Consul",
                 "One cluster replicates all three, and each protocol has its own keyspace.");
}

}  // namespace quorate::cli::demo
