// EtcdFileReader: the buckets of an etcd database file: a snapshot, or a member's own file while it does not run.
//
// Used by EtcdState. Thread rule: one thread; blocks on the disk. Memory: one node of the file for each level of a
// tree. It believes nothing: damage is DATA_LOSS with the page's number, however the bytes came to be.
#pragma once

#include <cstdint>
#include <fstream>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "backup/etcd/pages.h"
#include "base/result.h"

namespace quorate::server::etcd_file {

class EtcdFileReader {
 public:
  using Visit = std::function<Status(std::string_view key, std::string_view value)>;

  // Whether it begins like one.
  static bool Recognizes(const std::string& path);
  // Returns the number of the file's last commit.
  static std::uint64_t LastCommit(const std::string& path);
  // Reads all of it once when a digest stands at its end.
  static Result<std::unique_ptr<EtcdFileReader>> Open(const std::string& path);

  // Ascending; nothing when there is no such bucket. Visits only the keys above `after`.
  Status Walk(std::string_view bucket, const Visit& visit, std::string_view after = {});
  std::vector<std::string> Buckets() const;  // ascending
  std::uint64_t size_bytes() const { return size_bytes_; }
  const std::string& digest() const { return digest_; }  // 32 bytes; empty: the file has none

 private:
  using VisitElement = std::function<Status(bool bucket, std::string_view key, std::string_view value)>;

  explicit EtcdFileReader(std::string path) : path_(std::move(path)) {}
  Status ReadMeta();
  Status CheckDigest();
  Result<std::string> ReadNode(std::uint64_t page);
  Status WalkPage(std::uint64_t page, const VisitElement& visit);
  Status WalkNode(std::string_view node, const VisitElement& visit);
  Status Damaged(const std::string& what) const;

  const std::string path_;
  std::ifstream input_;
  std::uint64_t size_bytes_ = 0;
  std::uint64_t page_bytes_ = 0;
  Meta meta_;
  std::string digest_;
  std::map<std::string, std::string, std::less<>> buckets_;  // what their elements say
  int depth_ = 0;
  std::string after_;             // Of the current walk.
  std::uint64_t nodes_left_ = 0;  // a tree has no more than the file has pages: a circle ends
};

}  // namespace quorate::server::etcd_file
