// Fuzzes the small parsers that need no running server: zoo.cfg, flag values, ZooKeeper snapshots and logs, Consul
// archives, space backups, data directory files, health reports, the branch names and reports of SQL recovery, and the
// client library's response decoders.
#include <zlib.h>

#include <algorithm>

#include "backup/restore/space_file.h"
#include "backup/zookeeper/formats.h"
#include "base/codec.h"
#include "base/quantities.h"
#include "client/library/lock_wire.h"
#include "client/library/wire.h"
#include "frontend/consul/routes/archive_testing.h"
#include "fuzz/memory_file.h"
#include "fuzz/parsers.h"
#include "monitor/health/diagnosis.h"
#include "net/ip_address.h"
#include "node/config/zoo_cfg.h"
#include "node/config/zookeeper/ensemble_settings.h"
#include "node/config/zookeeper/java_properties.h"
#include "node/directory/data_directory.h"
#include "txn/sql/names.h"
#include "txn/sql/report.h"

namespace quorate::fuzz {
namespace {

namespace zk = server::zookeeper;
using frontend::zookeeper::JuteWriter;
using frontend::zookeeper::Op;
using Inputs = std::vector<std::string>;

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
  return {"1h30m0.5s", "1.5 GiB", "[::1]:2379", "10.0.0.0/8, fe80::/10", "tickTime=2000,name=CN=a,O=b"};
}

bool RunFlagValue(std::string_view input) {
  const Result<env::HostPort> address = env::ParseHostPort(input);
  if (address.ok() && !input.starts_with("[unix:")) {
    CHECK(env::ParseHostPort(address->ToString()).value() == *address) << input;
  }
  zk::Properties properties;
  properties.SetAll(input, "--zookeeper");
  const bool accepted[] = {address.ok(), ParseDuration(input, 1).ok(), ParseBytes(input).ok(),
                           net::ParseNetworks(input).ok(), properties.status().ok()};
  return std::ranges::count(accepted, true) > 0;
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

// ---- reports

Inputs HealthReportSeeds() {
  server::health::HealthReport report;
  report.id = report.leader = ReplicaId(1);
  for (const std::uint64_t id : {1, 2, 3})
    report.members.push_back({.id = ReplicaId(id), .name = "n", .reachable = id < 3});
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

// ---- the client library's protobuf decoder

Inputs ClientReplySeeds() {
  const auto field = [](char number, const std::string& body) {
    return std::string{static_cast<char>(number << 3 | 2), static_cast<char>(body.size())} + body;
  };
  const std::string header = field(1, "\x18\x07"), item = field(1, "k") + "\x10\x01" + field(5, "v");
  const std::string range = header + field(2, item);
  return {range, header + field(3, field(4, field(3, field(1, range)))), header + field(11, field(2, item))};
}

template <class... Reply>
bool AnyDecodes(std::string_view input) {
  const auto decodes = [input](auto reply) { return client::Decode(input, &reply); };
  return (decodes(Reply()) + ...) > 0;
}

bool RunClientReply(std::string_view input) {
  return AnyDecodes<Found, Written, Deleted, Committed, LeaseLife, client::WatchMessage, client::TicketInfo,
                    client::FirstHolder, client::TicketEnd, TokenChecked>(input);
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
                               {ClientReplySeeds, RunClientReply}};

}  // namespace

std::vector<std::string> Seeds() {
  return SeedsOf(kParsers);
}

void Run(std::string_view input) {
  RunSelected(kParsers, input);
}

}  // namespace quorate::fuzz
