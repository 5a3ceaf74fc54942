// Fuzzes the small parsers that need no running server: settings, the input of commands, the files of ZooKeeper, Consul
// and Quorate, reports and notices, parts of requests, and responses. kParsers lists them.
#include <absl/strings/escaping.h>
#include <zlib.h>

#include <algorithm>
#include <ranges>

#include "agent/dns/external_alias.h"
#include "backup/restore/space_file.h"
#include "backup/zookeeper/formats.h"
#include "base/codec.h"
#include "base/ip/ip_bytes.h"
#include "base/quantities.h"
#include "cli/admin/setup/join_token.h"
#include "cli/etcd_commands/txn_text.h"
#include "client/library/lock_wire.h"
#include "client/library/wire.h"
#include "frontend/consul/routes/archive_testing.h"
#include "frontend/dns/directory_testing.h"
#include "frontend/etcd/kv/operation_count.h"
#include "fuzz/memory_file.h"
#include "fuzz/parsers.h"
#include "lifecycle/join_messages.h"
#include "lifecycle/loss_report.h"
#include "monitor/health/diagnosis.h"
#include "net/http/browser_policy.h"
#include "net/ip_address.h"
#include "node/config/zoo_cfg.h"
#include "node/config/zookeeper/ensemble_settings.h"
#include "node/config/zookeeper/java_properties.h"
#include "node/directory/data_directory.h"
#include "node/directory/sealed_file.h"
#include "spaces/replicas/older_notices.h"
#include "store/dead_lists.h"
#include "toolkit/consul/definitions.h"
#include "txn/sql/names.h"
#include "txn/sql/report.h"
#include "wal/format.h"

namespace quorate::fuzz {
namespace {

namespace dns = frontend::dns;
namespace zk = server::zookeeper;
using frontend::zookeeper::JuteWriter;
using frontend::zookeeper::Op;
using Inputs = std::vector<std::string>;

// Like CheckStable, for the functions that take and return text. Returns whether `input` decodes.
template <class Decode, class Encode>
bool TextDecodesStably(std::string_view input, Decode decode, Encode encode) {
  CheckStable(
      Bytes::Copy(input), [&](const Bytes& bytes) { return decode(bytes.view()); },
      [&](const auto& value) { return Bytes(encode(value)); });
  return decode(input).has_value();
}

std::string WithChecksum(std::string_view content) {
  Writer out;
  out.PutRaw(content);
  return server::Seal(std::move(out));
}

// ---- settings

Inputs ZooCfgSeeds() {
  return {
      "# one\r\ntickTime = 2000\nclientPort:2181\nclientPortAddress [::1]\nzookeeper.a\\ b=\\u00e4\\t\\\n  c\n",
      "server.1=a:2888:3888;2181\nserver.2=[::2]:2888:3888|c:1:2:participant;h:2181\nserver.3=c:2888:3888:observer\n"
      "server.4=d:1:2\ngroup.1=1:2:4\nweight.4=0\npeerPortOffset=0x10\nquorumListenOnAllIPs=yes\n"};
}

zk::ServerLines ParseServerLines(std::string_view text) {
  zk::Properties properties;
  zk::ParseJavaProperties(text, "zoo.cfg", &properties);
  return zk::TakeServerLines(properties);
}

bool RunZooCfg(std::string_view input) {
  // Members store these lines in /zookeeper/config and read them back.
  const std::string lines = zk::FormatServerLines(ParseServerLines(input));
  CHECK(zk::FormatServerLines(ParseServerLines(lines)) == lines) << lines;

  // The flag overrides every key that names a path, so the input cannot make the parser open another file.
  const MemoryFile file(input), empty("");
  server::ServeFlags flags;
  flags.zoo_cfg = file.path();
  flags.zookeeper =
      "myid=1,dataDir=" + empty.path() + ",dataLogDir=" + empty.path() + ",dynamicConfigFile=" + empty.path();
  return zk::LoadProperties(&flags).ok();
}

Inputs FlagValueSeeds() {
  return {"1h30m0.5s",      "1.5 GiB", "[::1]:2379", "10.0.0.0/8, fe80::/10", "tickTime=2000,name=CN=a,O=b",
          "::ffff:10.0.0.1"};
}

bool RunFlagValue(std::string_view input) {
  const Result<env::HostPort> address = env::ParseHostPort(input);
  if (address.ok() && !input.starts_with("[unix:")) {
    CHECK(env::ParseHostPort(address->ToString()).value() == *address) << input;
  }
  zk::Properties properties;
  properties.SetAll(input, "--zookeeper");
  const bool accepted[] = {address.ok(),
                           ParseDuration(input, 1).ok(),
                           ParseBytes(input).ok(),
                           net::ParseNetworks(input).ok(),
                           properties.status().ok(),
                           ParseIpBytes(input).has_value()};
  return std::ranges::count(accepted, true) > 0;
}

Inputs DnsSettingsSeeds() {
  return {"domain=a.test.,service_ttl.web*=5s,trusted=10.0.0.0/8,::1,udp_bytes=1KiB,only_passing=true",
          "a_record_limit=3,node_ttl=1m,recursor_timeout=2s,recursor_strategy=random"};
}

// An agent sends these lists to a member.
bool RunDnsSettings(std::string_view input) {
  if (!dns::ParseSettings(input, dns::TokenFile::kIgnore).ok()) return false;
  const dns::ForwardedSettings lists = dns::SplitForForwarding(input);
  for (const std::string& list : {lists.original, lists.newer})
    CHECK(dns::ParseSettings(list, dns::TokenFile::kIgnore).ok()) << "a member would refuse a part of " << input;
  return true;
}

// ---- the input of commands

Inputs TxnTextSeeds() {
  return {"mod(\"a\") > \"0\"\nvalue(\"a\") != \"\\x41\\u00e4\\101\"\n\nput a \"b c\" --lease=1f\n\ndel a b\n\n",
          "# comment\nlease('a b')=1f\n\nget a --prefix --sort-by MODIFY --limit=3\nput x'y z' -- -1\n\nget a z\n"};
}

// Reads the input both in Quorate's syntax and in that of etcdctl.
bool RunTxnText(std::string_view input) {
  const auto accepts = [input](bool as_etcdctl) {
    auto lines = input | std::views::split('\n');
    auto next = lines.begin();
    const auto read_line = [&]() -> std::optional<Result<std::string>> {
      if (next == lines.end()) return std::nullopt;
      return std::string(std::from_range, *next++);
    };
    return cli::etcdctl::ReadTxn({.read_line = read_line, .as_etcdctl = as_etcdctl}).ok();
  };
  const bool is_own_syntax = accepts(false), is_etcdctl_syntax = accepts(true);
  return is_own_syntax || is_etcdctl_syntax;
}

Inputs JoinTokenSeeds() {
  Writer fields;
  for (const char* const field : {"a:2379,[::1]:2379", "fingerprint", "secret"}) fields.PutBytes(field);
  return {fields.str(), cli::setup::FormatJoinToken({"a:2379", "fingerprint", "secret"}) + "\n"};
}

// The input is tried as a whole token, and as the fields of one with a valid checksum.
bool RunJoinToken(std::string_view input) {
  const auto parse = [](std::string_view text) {
    const Result<cli::setup::JoinToken> token = cli::setup::ParseJoinToken(text);
    return token.ok() ? std::optional(*token) : std::nullopt;
  };
  const std::string sealed = "qrt1." + absl::WebSafeBase64Escape(WithChecksum(input));
  return TextDecodesStably(input, parse, cli::setup::FormatJoinToken) ||
         TextDecodesStably(sealed, parse, cli::setup::FormatJoinToken);
}

// ---- the files of a Consul agent

Inputs ConsulConfigSeeds() {
  return {
      "# web\nservice {\n name = \"w\\u00e4\"\n tags = [\"a\",]\n port = 0x50\n meta { k = <<-END\n  v\n  END\n}\n"
      " check { ttl = \"5s\" failures_before_critical = 2 }\n}\n",
      R"({"services":[{"name":"w","ports":[{"name":"http","port":80,"default":true}]}],)"
      R"("check":{"name":"c","tcp":"a:1","interval":"1s"}})"};
}

bool RunConsulConfig(std::string_view input) {
  using cli::consul::ConfigFormat;
  const auto has_definitions = [input](ConfigFormat format) {
    const Result<cli::consul::ConfigSource> source = cli::consul::ParseConfig("file", input, format);
    std::vector<std::string> warnings;
    std::vector<cli::consul::AgentDefinition> definitions;
    return source.ok() && cli::consul::AddDefinitions(*source, &warnings, &definitions).ok() && !definitions.empty();
  };
  const bool is_hcl = has_definitions(ConfigFormat::kHcl), is_json = has_definitions(ConfigFormat::kJson);
  return is_hcl || is_json;
}

Inputs ConsulStateSeeds() {
  return {R"({"Token":"t","Service":{"ID":"w1","Service":"w","Tags":["a"],"Meta":{"k":"v"},"Port":80,)"
          R"("Ports":[{"Name":"http","Port":80,"Default":true}],"Weights":{"Passing":1,"Warning":1}}})",
          R"({"Check":{"CheckID":"c","Name":"c","ServiceID":"w1"},"ChkType":{"HTTP":"http://a/","Header":{"h":["1"]},)"
          R"("Interval":1000000000,"FailuresBeforeWarning":1,"FailuresBeforeCritical":2}})"};
}

// The input is a file of the folder `services` or `checks` in Consul's data directory.
bool RunConsulState(std::string_view input) {
  frontend::consul::Input service_file(input), check_file(input);
  const coord::consul::Service service = frontend::consul::ParseStoredService(service_file["Service"]);
  frontend::consul::RejectMeshFields(service_file["Service"]);
  const Result<cli::consul::AgentDefinition> check = cli::consul::ParseStoredCheck(check_file.root());
  CHECK(!check.ok() || check->checks.size() == 1);
  return check.ok() || (service_file.status().ok() && !service.id.empty());
}

// ---- ZooKeeper's data files

std::int64_t Adler32(std::string_view bytes) {
  return static_cast<std::int64_t>(adler32_z(1, reinterpret_cast<const Bytef*>(bytes.data()), bytes.size()));
}

std::string SnapshotBody() {
  std::string body;
  JuteWriter out(&body);
  out.Int(1).Long(7).Int(4000).Int(1).Long(1).Acl({});  // One session and one ACL.
  for (const char* const path : {"", "/a", "/a/e", "/zookeeper/quota/a/zookeeper_stats"}) {
    out.Buffer(path).Buffer("data").Long(1).Long(1).Long(1).Long(0).Long(0).Int(0).Int(0).Int(0);
    out.Long(std::string_view(path) == "/a/e" ? 7 : 0).Long(1);
  }
  out.Buffer("/");
  return body;
}

std::string MakeSnapshotFile(std::string_view body) {
  std::string file = std::string("ZKSN\0\0\0\2", 8).append(8, '\0').append(body);
  JuteWriter(&file).Long(Adler32(file));
  return file;
}

Inputs ZkSnapshotSeeds() {
  std::string snappy("\x82SNAPPY\0\0\0\0\1\0\0\0\1", 16);
  const std::string plain = MakeSnapshotFile(SnapshotBody());
  for (std::size_t at = 0; at < plain.size(); at += 60) {  // Each block is one literal.
    const std::string chunk = plain.substr(at, 60);
    JuteWriter(&snappy).Buffer(
        std::string{static_cast<char>(chunk.size()), static_cast<char>((chunk.size() - 1) << 2)} + chunk);
  }
  return {SnapshotBody(), snappy};
}

// An input that starts like a snappy stream is the whole file. Any other input is the body, and gets a header and a
// checksum.
bool RunZkSnapshot(std::string_view input) {
  const MemoryFile file(input.starts_with('\x82') ? std::string(input) : MakeSnapshotFile(input));
  Result<server::zookeeper_file::Image> image = server::zookeeper_file::ReadSnapshotFile(file.path());
  return image.ok() && image->Finalize().ok() && !image->Sessions().empty();
}

Inputs ZkLogSeeds() {
  std::string create, set, erase, multi, close, log;
  JuteWriter(&create).Buffer("/a/b").Buffer("v").Acl({}).Bool(true).Int(2);
  JuteWriter(&set).Buffer("/a").Buffer(std::nullopt).Int(1);
  JuteWriter(&erase).Buffer("/a/e");
  JuteWriter(&multi).Int(2).Int(Op::kSetData).Buffer(set).Int(Op::kDelete).Buffer(erase);
  JuteWriter(&close).Int(1).Buffer("/a/b");
  for (const auto& [op, body] : {std::pair(Op::kCreate, create), {Op::kMulti, multi}, {Op::kCloseSession, close}}) {
    std::string record;
    JuteWriter(&record).Long(7).Int(1).Long(2).Long(0).Int(op);
    JuteWriter(&log).Buffer(record + body);
  }
  return {log};
}

// The input is a series of length-prefixed records, which get valid checksums. The remainder becomes the log's torn
// tail.
bool RunZkLog(std::string_view input) {
  std::string log = std::string("ZKLG\0\0\0\2", 8).append(8, '\0');
  for (frontend::zookeeper::JuteReader in(input); !input.empty(); input = in.rest()) {
    const std::string_view record = in.String();
    if (!in.ok()) break;
    JuteWriter(&log).Long(Adler32(record)).Buffer(record);
    log += 'B';
  }
  static const std::string snapshot = SnapshotBody();
  frontend::zookeeper::JuteReader body(snapshot);
  server::zookeeper_file::Image image;
  image.ReadSnapshot(body);
  const MemoryFile file(log.append(input));
  const auto apply = [&image](const auto& txn) { return image.Apply(txn) ? Status() : Status::DataLoss("unreadable"); };
  return server::zookeeper_file::ReadLogFile(file.path(), apply).ok() && image.Finalize().ok();
}

// ---- backups and the data directory

// The sizes of the gzip header plus one stored block's header, and of the gzip trailer.
constexpr std::size_t kGzipPrefixBytes = 15, kGzipTrailerBytes = 8;

Inputs ConsulArchiveSeeds() {
  const std::string file = frontend::consul::WriteArchive({R"({"Index":1})", "state"});
  return {file.substr(kGzipPrefixBytes, file.size() - kGzipPrefixBytes - kGzipTrailerBytes)};
}

// The input is the tar file.
bool RunConsulArchive(std::string_view input) {
  input = input.substr(0, UINT16_MAX);
  const auto size = static_cast<std::uint32_t>(input.size());
  Writer gzip;
  gzip.PutRaw(std::string_view("\x1f\x8b\x08\0\0\0\0\0\0\3\1", 11));
  gzip.Put32(size | ~size << 16);
  gzip.PutRaw(input);
  gzip.Put32(static_cast<std::uint32_t>(crc32_z(0, reinterpret_cast<const Bytef*>(input.data()), size)));
  gzip.Put32(size);
  return frontend::consul::ReadArchive(gzip.str()).has_value();
}

constexpr std::size_t kPartTrailerBytes = 16;  // The footer's length and checksum, and the magic.

Inputs SpaceFileSeeds() {
  consensus::Entry entry;
  entry.index = LogIndex(1);
  entry.kind = consensus::EntryKind::kCommand;
  entry.payload = Bytes("command");
  const std::string log = server::EncodePartEntry(entry);
  coord::Space space;
  space.group = GroupId(2);
  space.name = "a";
  return {"rows" + server::EncodePartFooter({std::nullopt, 1, 4, 0}) + "rows" + log +
          server::EncodePartFooter({space, 0, 4, log.size()})};
}

// Corrects the checksum of the last footer, so that mutations reach the parser.
bool RunSpaceFile(std::string_view input) {
  std::string bytes(input);
  if (input.size() >= kPartTrailerBytes) {
    const std::size_t end = input.size() - kPartTrailerBytes, length = Reader(input.substr(end)).Get32();
    if (length <= end) Store32(&bytes, end + 4, Crc32c(input.substr(end - length, length)));
  }
  const MemoryFile file(bytes);
  const Result<std::vector<server::SpaceFilePart>> parts = server::ReadSpaceFileParts(file.path());
  return parts.ok() && !parts->empty() && std::ranges::all_of(*parts, [&](const server::SpaceFilePart& part) {
           CHECK(part.offset + part.snapshot_bytes + part.log_bytes <= bytes.size());
           return server::WalkPartLog(file.path(), part, [](const consensus::Entry&) { return Status(); }).ok();
         });
}

Inputs DirectoryFileSeeds() {
  server::ClusterFile cluster{"token", {}, 1, true, ClusterId(7), ReplicaId(1), {ReplicaId(1)}};
  server::Member& member = cluster.members.emplace_back();
  member.name = "n1";
  member.id = ReplicaId(1);
  member.peer = {"h", 2380};
  env::KnownPeers peers;
  peers[ReplicaId(2)];
  Inputs files = {server::EncodeClusterFile(cluster), server::EncodePeersFile({{ReplicaId(2), 3}}),
                  server::EncodeLivesFile(peers),
                  server::EncodeServerListFile(zk::ServerListRecord::OfFounder({{1, {member.peer, false}}}))};
  for (std::string& file : files) file.resize(file.size() - 4);
  return files;
}

// The input is a file without its checksum.
bool RunDirectoryFile(std::string_view input) {
  Writer file;
  file.PutRaw(input);
  file.Put32(Crc32c(input));
  return server::DecodeClusterFile(file.str()).ok() || server::DecodePeersFile(file.str()).ok() ||
         server::DecodeLivesFile(file.str()).ok() || server::DecodeServerListFile(file.str()).ok();
}

Inputs DurableRecordSeeds() {
  const std::string file = wal::EncodeDurableRecord({ClusterId(7), ReplicaId(1), 9});
  return {file.substr(0, file.size() - sizeof(std::uint32_t))};
}

// The input is the file without its checksum.
bool RunDurableRecord(std::string_view input) {
  const auto decode = [](std::string_view file) {
    const Result<wal::DurableRecord> record = wal::DecodeDurableRecord(file);
    return record.ok() ? std::optional(*record) : std::nullopt;
  };
  return TextDecodesStably(WithChecksum(input), decode, wal::EncodeDurableRecord);
}

Inputs DeadListSeeds() {
  const store::TableWrite row =
      store::EncodeDeadLists({{{5, 0}, false, 10}, {{5, 2}, true, 5000}, {{300, 1}, false, 7}}, 4096).front();
  Writer seed;
  seed.PutBytes(row.key);
  seed.PutRaw(row.value->view());
  return {seed.str()};
}

// The input is a row: its key as a byte string, and then its value.
bool RunDeadList(std::string_view input) {
  Reader in(input);
  const std::string_view key = in.GetBytes();
  const std::optional<store::DeadList> list = store::DecodeDeadList(key, in.rest());
  if (!list) return false;
  CHECK(!list->records.empty() && list->records.front().key == store::DecodeRecordKey(key));
  return true;
}

// ---- reports and notices

std::string EncodePeerStatus(const host::PeerStatus& status) {
  Writer out;
  host::PutPeerStatus(status, out);
  return std::move(out).Take();
}

Inputs PeerNoticeSeeds() {
  const host::PeerStatus status{.sequence = 1,
                                .reach = {NodeId(2), NodeId(3)},
                                .disk = {.degraded = true, .fault_number = 4},
                                .lacks_memory = true,
                                .memory_share_bytes = 1 << 20};
  Inputs seeds = {EncodePeerStatus(status), server::EncodeStanding(server::Standing::kOtherCluster),
                  server::EncodeLossReport({"token", ClusterId(7), ReplicaId(1), {"h", 2380}, 2, LogIndex(9), "/d"})};
  const std::size_t frame_header_bytes = spaces::PeerRouter::NewFrame(spaces::Channel::kHeartbeat).str().size();
  for (const Writer& frame : spaces::EncodeOlderNotices(status))
    seeds.push_back(frame.str().substr(frame_header_bytes));
  return seeds;
}

bool RunPeerNotice(std::string_view input) {
  const bool accepted[] = {TextDecodesStably(input, host::DecodePeerStatus, EncodePeerStatus),
                           TextDecodesStably(input, server::DecodeStanding, server::EncodeStanding),
                           TextDecodesStably(input, server::DecodeLossReport, server::EncodeLossReport),
                           spaces::DecodeOlderDiskNotice(input).has_value(),
                           spaces::DecodeOlderCapacityNotice(input).has_value()};
  return std::ranges::contains(accepted, true);
}

Inputs HealthReportSeeds() {
  server::health::HealthReport report;
  report.id = report.leader = ReplicaId(1);
  for (const std::uint64_t id : {1, 2, 3}) {
    auto& member = report.members.emplace_back();
    member.id = ReplicaId(id);
    member.name = "n";
    member.reachable = id < 3;
  }
  report.certificates.push_back({"--cert-file", "a.pem", 100, ""});
  report.disk = {1, 100};
  report.size_bytes = report.quota_bytes = report.syncs = report.connections = report.wall_ms = 1000;
  return {server::health::EncodeHealthReports({report})};
}

bool RunHealthReport(std::string_view input) {
  const auto reports = server::health::DecodeHealthReports(input);
  if (!reports) return false;
  const server::health::ClusterHealth cluster_health({reports->front()});
  server::health::Diagnose(cluster_health);
  return !cluster_health.Summary().empty();
}

Inputs RecoverySeeds() {
  return {txn::PostgresName({"0123456789abcdef", txn::MakeTransactionId(1, 2), 1, "orders"}),
          "by=n1\ndatabase=orders prepared=2 oldest=5 for-people=1 missing=1 why=it is down\n"};
}

bool RunRecovery(std::string_view input) {
  const std::string once = txn::EncodeReport(txn::ParseReport(input));
  CHECK(txn::EncodeReport(txn::ParseReport(once)) == once) << once;
  return txn::ParsePostgresName(input) || !txn::ParseReport(input).databases.empty();
}

// ---- parts of requests

Inputs BrowserHeaderSeeds() {
  return {"host:[::1]:2379\norigin:http://[::1]:2379",
          "host:Node.test\nsec-fetch-site:cross-site\nsec-fetch-mode:navigate"};
}

// Each line of the input is a header. Returns whether the request is admitted.
bool RunBrowserHeaders(std::string_view input) {
  net::HttpRequest request;
  for (const auto part : input | std::views::split('\n')) {
    const std::string_view line(part);
    if (const std::size_t colon = line.find(':'); colon != std::string_view::npos)
      request.headers.emplace_back(line.substr(0, colon), line.substr(colon + 1));
  }
  const net::BrowserPolicy policy{.host_names = {"node.test"}};
  return !policy.Filter(nullptr, request, /*encrypted=*/false).refusal;
}

Inputs OperationCountSeeds() {
  etcdserverpb::TxnRequest txn;
  txn.add_compare()->set_key("a");
  etcdserverpb::TxnRequest& nested = *txn.add_failure()->mutable_request_txn();
  for (int i = 0; i < 4; ++i) nested.add_success()->mutable_request_put()->set_key("k");
  return {txn.SerializeAsString()};
}

// The input is the end of a transaction that is large enough to be counted. Returns whether it has too many operations.
bool RunOperationCount(std::string_view input) {
  etcdserverpb::TxnRequest large;
  large.add_success()->mutable_request_put()->set_value(std::string(8 << 10, 'v'));
  return frontend::etcd::HasTooManyOperations(large.SerializeAsString().append(input), /*operations_max=*/4);
}

// ---- responses

std::string MakeDnsResponse(std::string_view name, dns::Type type, dns::Type record_type, std::string_view data) {
  const std::string message = dns::MakeQuery(name, type);
  const dns::Query query = *dns::ParseQuery(message);
  std::string response;
  dns::BeginResponse(query, &response);
  dns::AppendPointer(dns::kHeaderBytes, &response);
  response += dns::RecordBody(record_type, 0, data);
  dns::EndResponse(query, {.answers = 1}, dns::kPlainUdpBytes, &response);
  return response;
}

Inputs RecursorAnswerSeeds() {
  const std::string target = *dns::EncodeName("db.example.com"), srv_fields(6, '\1');
  Inputs seeds;
  for (const std::string& response :
       {MakeDnsResponse("db.service.consul", dns::Type::kA, dns::Type::kCname, target),
        MakeDnsResponse("db.service.consul", dns::Type::kSrv, dns::Type::kSrv, srv_fields + target)}) {
    Writer seed;
    seed.PutBytes(response);
    seed.PutRaw(MakeDnsResponse("db.example.com", dns::Type::kA, dns::Type::kA, "\1\2\3\4"));
    seeds.push_back(seed.str());
  }
  return seeds;
}

// The input is a server's response as a byte string, and then a recursor's. Returns whether an address was added.
bool RunRecursorAnswer(std::string_view input) {
  static const std::string query = dns::MakeQuery("db.service.consul", dns::Type::kA);
  Reader in(input);
  const std::string_view original = in.GetBytes();
  std::string response(original);
  for (const auto& target : cli::consul::FindExternalTargets(*dns::ParseQuery(query), original, {}))
    cli::consul::AddTargetAddresses(target, in.rest(), dns::kPlainUdpBytes, &response);
  CHECK(response.size() <= std::max(original.size(), dns::kPlainUdpBytes)) << response.size() << " bytes";
  return response.size() > original.size();
}

Inputs ClientReplySeeds() {
  const auto field = [](char number, const std::string& body) {
    return std::string{static_cast<char>(number << 3 | 2), static_cast<char>(body.size())} + body;
  };
  const std::string header = field(1, "\x18\x07"), item = field(1, "k") + "\x10\x01" + field(5, "v");
  const std::string range = header + field(2, item);
  return {range, header + field(3, field(4, field(3, field(1, range)))), header + field(11, field(2, item)),
          header + field(2, "\x08\x01\x10\x09") + "\x18\x09", header + "\x10\x2a"};
}

template <class... Reply>
bool AnyDecodes(std::string_view input) {
  const auto decodes = [input](auto reply) { return client::Decode(input, &reply); };
  return (decodes(Reply()) + ...) > 0;
}

bool RunClientReply(std::string_view input) {
  return AnyDecodes<Found, Written, Deleted, Committed, LeaseLife, client::WatchMessage, client::TicketInfo,
                    client::FirstHolder, client::TicketEnd, TokenChecked, client::PartitionChanges, Incremented>(input);
}

constexpr Parser kParsers[] = {{ZooCfgSeeds, RunZooCfg},
                               {FlagValueSeeds, RunFlagValue},
                               {ZkSnapshotSeeds, RunZkSnapshot},
                               {ZkLogSeeds, RunZkLog},
                               {ConsulArchiveSeeds, RunConsulArchive},
                               {SpaceFileSeeds, RunSpaceFile},
                               {DirectoryFileSeeds, RunDirectoryFile},
                               {HealthReportSeeds, RunHealthReport},
                               {RecoverySeeds, RunRecovery},
                               {ClientReplySeeds, RunClientReply},
                               {DnsSettingsSeeds, RunDnsSettings},
                               {TxnTextSeeds, RunTxnText},
                               {JoinTokenSeeds, RunJoinToken},
                               {ConsulConfigSeeds, RunConsulConfig},
                               {ConsulStateSeeds, RunConsulState},
                               {DurableRecordSeeds, RunDurableRecord},
                               {DeadListSeeds, RunDeadList},
                               {PeerNoticeSeeds, RunPeerNotice},
                               {BrowserHeaderSeeds, RunBrowserHeaders},
                               {OperationCountSeeds, RunOperationCount},
                               {RecursorAnswerSeeds, RunRecursorAnswer}};

}  // namespace

std::vector<std::string> Seeds() {
  return SeedsOf(kParsers);
}

void Run(std::string_view input) {
  RunSelected(kParsers, input);
}

}  // namespace quorate::fuzz
