#include "backup/etcd/live_copy.h"

#include <cerrno>
#include <cstdio>
#include <cstring>
#include <fstream>
#include <utility>

#include "backup/etcd/plan.h"
#include "backup/etcd/reader.h"

namespace quorate::server::etcd_file {
namespace {

constexpr std::size_t kCopyStepBytes = 512 << 10;
constexpr int kCopyStepAttemptsMax = 10'000;

// Repeats `read` until etcd has not committed meanwhile. Only then does its result or its error mean anything.
Status ReadBetweenCommits(const std::string& path, const std::function<Status(EtcdFileReader&)>& read) {
  for (int attempt = 0; attempt < kCopyStepAttemptsMax; ++attempt) {
    const std::uint64_t commit = EtcdFileReader::LastCommit(path);
    const Result<std::unique_ptr<EtcdFileReader>> file = EtcdFileReader::Open(path);
    Status status = file.ok() ? read(**file) : file.status();
    if (EtcdFileReader::LastCommit(path) == commit) return status;
  }
  return Status::Unavailable(path + " changes too fast to be read: try again when etcd is less busy");
}

// A bucket's pages can be placed only when all sizes are known, so its elements first go to a temporary file.
struct SpooledBucket {
  std::fstream file;
  std::vector<std::pair<std::size_t, std::size_t>> sizes;  // Of each key and value.
  BucketPlan plan;
};

Status SpoolBucket(const std::string& path, const std::string& bucket, SpooledBucket* spool) {
  std::string last_key;
  std::size_t step_bytes = kCopyStepBytes;
  while (step_bytes >= kCopyStepBytes && spool->file) {
    std::vector<Element> elements;
    const auto take = [&](std::string_view key, std::string_view value) {
      elements.push_back({std::string(key), std::string(value)});
      step_bytes += key.size() + value.size();
      return step_bytes < kCopyStepBytes ? Status::Ok() : Status(StatusCode::kCancelled, "the step is full");
    };
    RETURN_IF_ERROR(ReadBetweenCommits(path, [&](EtcdFileReader& file) {
      elements.clear();
      step_bytes = 0;
      const Status walked = file.Walk(bucket, take, last_key);
      return walked.code() == StatusCode::kCancelled ? Status::Ok() : walked;
    }));
    for (const Element& element : elements) {
      spool->file << element.key << element.value;
      spool->sizes.emplace_back(element.key.size(), element.value.size());
      spool->plan.Add(element.key, element.value.size());
      last_key = element.key;
    }
  }
  return Status::Ok();
}

void WriteSpooledBucket(SpooledBucket& spool, std::ofstream& out) {
  BucketWriter writer(spool.plan);
  spool.file.seekg(0);
  for (const auto& [key_bytes, value_bytes] : spool.sizes) {
    Element element{std::string(key_bytes, '\0'), std::string(value_bytes, '\0')};
    spool.file.read(element.key.data(), std::ssize(element.key));
    if (!spool.file.read(element.value.data(), std::ssize(element.value))) return;
    std::string pages;
    writer.Add(std::move(element), &pages);
    out << pages;
  }
}

}  // namespace

Status CopyLiveDatabase(const std::string& from, const std::string& to) {
  const auto write_error = [&to] { return Status::Internal("cannot write " + to + ": " + std::strerror(errno)); };
  std::vector<std::string> buckets;
  RETURN_IF_ERROR(ReadBetweenCommits(from, [&buckets](const EtcdFileReader& file) {
    buckets = file.Buckets();
    return Status::Ok();
  }));
  constexpr std::uint64_t kFreelistPage = 2;
  std::uint64_t next_page = kFreelistPage + 1;
  std::ofstream out(to, std::ios::binary);
  out.seekp(static_cast<std::streamoff>(next_page * kPageBytes));
  const std::string spool_path = to + ".spool";
  std::vector<Element> names;
  for (const std::string& bucket : buckets) {
    SpooledBucket spool;
    spool.file.open(spool_path, std::ios::binary | std::ios::in | std::ios::out | std::ios::trunc);
    if (!spool.file || std::remove(spool_path.c_str()) != 0) return write_error();
    RETURN_IF_ERROR(SpoolBucket(from, bucket, &spool));
    if (spool.plan.empty()) continue;
    spool.plan.Place(next_page);
    WriteSpooledBucket(spool, out);
    if (!spool.file) return write_error();
    names.push_back({bucket, EncodeBucket(spool.plan.root()), true});
    next_page = spool.plan.end();
  }
  const std::string root = EncodeLeaf(next_page, names);
  const Meta meta{next_page, kFreelistPage, next_page + PagesFor(root.size())};
  out << root;
  out.seekp(0) << EncodeMeta(0, meta) << EncodeMeta(1, meta) << EncodeFreelist(kFreelistPage);
  return out.flush() ? Status::Ok() : write_error();
}

}  // namespace quorate::server::etcd_file
