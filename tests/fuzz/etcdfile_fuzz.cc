// The files of an etcd, as `quorate snapshot restore` takes them from anybody. The input is read as what follows the
// two meta pages of a database, whose checksums would let nothing through; as a file of the log; and as what the log's
// records hold, each with its kind and length before it, which get the frames and checksums they should have.
#include <cstdlib>
#include <filesystem>

#include "backup/etcd/buckets.h"
#include "backup/etcd/etcd_log.h"
#include "backup/etcd/etcd_requests.h"
#include "backup/etcd/plan.h"
#include "backup/etcd/state.h"
#include "base/codec.h"
#include "etcd/kv.pb.h"
#include "etcd/stored_lease.pb.h"
#include "etcd/stored_request.pb.h"
#include "fuzz/memory_file.h"
#include "fuzz/target.h"
#include "store/engine.h"

namespace quorate::fuzz {
namespace {

using namespace server::etcd_file;  // NOLINT

std::string File(const std::map<std::string, Bucket>& buckets) {
  std::string pages;
  std::vector<Element> names;
  WriteBuckets(buckets, 4, &names, &pages);
  return EncodeFreelist(2) + EncodeLeaf(3, names) + pages;
}

std::string KeyValue(const std::string& key, std::int64_t lease) {
  mvccpb::KeyValue kv;
  kv.set_key(key);
  kv.set_value(std::string(200, 'v'));
  kv.set_create_revision(1);
  kv.set_mod_revision(2);
  kv.set_version(1);
  kv.set_lease(lease);
  return kv.SerializeAsString();
}

std::string LogRecord(std::int64_t type, const std::string& data) {
  Writer w;
  w.Put8(static_cast<std::uint8_t>(type));
  w.PutBytes(data);
  return std::move(w).Take();
}

std::string LogEntry(std::uint64_t index, std::uint64_t term) {
  etcdserverpb::InternalRaftRequest request;
  request.mutable_header()->set_username("ann");
  request.mutable_txn()->add_compare()->set_key("k");
  request.mutable_txn()->add_success()->mutable_request_put()->set_key("k");
  walpb::Entry entry;
  entry.set_index(index);
  entry.set_term(term);
  entry.set_data(request.SerializeAsString());
  return LogRecord(kEntryRecord, entry.SerializeAsString());
}

// What LogRecord made, as it lies in the log's file.
std::string Framed(std::string_view records) {
  Writer w;
  std::uint32_t crc = 0;
  for (Reader r(records); r.ok() && !r.AtEnd();) {
    walpb::Record record;
    record.set_type(r.Get8());
    record.set_data(std::string(r.GetBytes()));
    crc = ExtendCrc32c(crc, record.data());
    record.set_crc(crc);
    const std::string bytes = record.SerializeAsString();
    w.Put64(bytes.size());
    w.PutRaw(bytes);
  }
  return std::move(w).Take();
}

// Of the log: a name for each input's file.
class LogDirectory {
 public:
  LogDirectory() { CHECK(mkdtemp(path_) != nullptr); }
  ~LogDirectory() { std::filesystem::remove_all(path_); }
  std::string path() const { return path_; }

 private:
  char path_[32] = "/tmp/etcdfile-fuzz-XXXXXX";
};

void ReadLog(const std::string& content) {
  static const LogDirectory directory;
  const MemoryFile file(content);
  const std::string name = directory.path() + "/0000000000000000-0000000000000000.wal";
  std::filesystem::remove(name);
  std::filesystem::create_symlink(file.path(), name);
  const Result<std::unique_ptr<EtcdLog>> log = EtcdLog::Open(directory.path());
  if (!log.ok()) return;
  std::uint64_t last = (*log)->begin();
  const Status read = (*log)->Read(last, [&](std::uint64_t index, std::string_view request) {
    CHECK(index == ++last) << "entries must follow one another";
    (void)DecodeRequest(request, [](const std::string& password) { return password; });
    return Status::Ok();
  });
  CHECK(read.ok() && last == (*log)->end().index) << read.message();
}

void ReadDatabase(std::string file) {
  file.resize((file.size() + kPageBytes - 1) / kPageBytes * kPageBytes);
  const Meta meta{3, 2, 2 + file.size() / kPageBytes};
  const MemoryFile memory(EncodeMeta(0, meta) + EncodeMeta(1, meta) + file);
  const Result<std::shared_ptr<EtcdState>> state = EtcdState::Open(memory.path());
  if (!state.ok()) return;
  std::pair<std::uint8_t, std::string> last;
  const Status walked = (*state)->Walk([&](const std::vector<replica::SnapshotRow>& rows) {
    for (const replica::SnapshotRow& row : rows) {
      CHECK((last < std::pair(row.table, row.key))) << "rows must ascend";
      last = {row.table, row.key};
    }
    return Status::Ok();
  });
  CHECK(walked.ok()) << walked.message();
}

}  // namespace

std::vector<std::string> Seeds() {
  leasepb::Lease lease;
  lease.set_id(7);
  lease.set_ttl(60);
  std::map<std::string, Bucket> buckets;
  buckets["key"] = {{EncodeRevisionKey({{2, 0}, false}), KeyValue("a", 7)},
                    {EncodeRevisionKey({{2, 1}, false}), KeyValue("b", 0)},
                    {EncodeRevisionKey({{3, 0}, true}),
                     "\x0a\x01"
                     "b"}};
  buckets["lease"] = {{std::string("\0\0\0\0\0\0\0\7", 8), lease.SerializeAsString()}};
  buckets["meta"] = {{"consistent_index", std::string("\0\0\0\0\0\0\0\5", 8)}};
  const std::string log = LogRecord(kMetadataRecord, "\x08\x01\x10\x02") + LogEntry(1, 1) + LogEntry(2, 1) +
                          LogRecord(kSnapshotRecord, "\x08\x01\x10\x01") + LogEntry(2, 2);
  return {File({}), File(buckets), log, Framed(log)};
}

void Run(std::string_view input) {
  ReadDatabase(std::string(input));
  ReadLog(std::string(input));
  ReadLog(Framed(input));
}

}  // namespace quorate::fuzz
