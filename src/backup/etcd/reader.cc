#include "backup/etcd/reader.h"

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <utility>

#include "base/codec.h"
#include "base/sha256.h"
#include "replica/snapshot_file.h"

namespace quorate::server::etcd_file {
namespace {

constexpr std::size_t kPageBytesMax = 64 << 10;  // of the machines that etcd runs on
constexpr std::size_t kPieceBytes = 1 << 20;
constexpr std::size_t kBucketBytes =
    16;  // where its tree begins, and its sequence; behind them a small one's only node
constexpr int kDepthMax = 32;

struct FoundMeta {
  Meta meta;
  std::uint32_t page_bytes = 0;  // 0: nothing was found
  std::uint64_t transaction = 0;
};

// Of the two meta pages that the file begins with the later one that is whole. The first says how large pages are; when
// it is damaged the second lies where one of the usual sizes puts it.
FoundMeta FindMeta(std::string_view begin) {
  const auto at = [begin](std::size_t offset) {
    FoundMeta found;
    const bool whole =
        offset < begin.size() && DecodeMeta(begin.substr(offset), &found.meta, &found.page_bytes, &found.transaction);
    return whole && (offset == 0 || offset == found.page_bytes) ? found : FoundMeta();
  };
  const FoundMeta first = at(0);
  if (first.page_bytes != 0) {
    const FoundMeta second = at(first.page_bytes);
    return second.page_bytes != 0 && second.transaction > first.transaction ? second : first;
  }
  for (std::size_t size = kPageBytes; size <= kPageBytesMax; size *= 2) {
    if (const FoundMeta second = at(size); second.page_bytes != 0) return second;
  }
  return {};
}

std::string ReadBegin(std::ifstream& input) {
  std::string begin(kPageBytesMax * 2, '\0');
  input.read(begin.data(), static_cast<std::streamsize>(begin.size()));
  begin.resize(static_cast<std::size_t>(input.gcount()));
  input.clear();
  return begin;
}

}  // namespace

bool EtcdFileReader::Recognizes(const std::string& path) {
  std::ifstream input(path, std::ios::binary);
  return FindMeta(ReadBegin(input)).page_bytes != 0;
}

std::uint64_t EtcdFileReader::LastCommit(const std::string& path) {
  std::ifstream input(path, std::ios::binary);
  return FindMeta(ReadBegin(input)).transaction;
}

Result<std::unique_ptr<EtcdFileReader>> EtcdFileReader::Open(const std::string& path) {
  std::unique_ptr<EtcdFileReader> reader(new EtcdFileReader(path));
  reader->input_.open(path, std::ios::binary | std::ios::ate);
  if (!reader->input_) return Status::NotFound(path + ": cannot be opened: " + std::strerror(errno));
  reader->size_bytes_ = static_cast<std::uint64_t>(reader->input_.tellg());
  RETURN_IF_ERROR(reader->ReadMeta());
  RETURN_IF_ERROR(reader->CheckDigest());
  RETURN_IF_ERROR(reader->WalkPage(reader->meta_.root, [&](bool bucket, std::string_view key, std::string_view value) {
    if (bucket) reader->buckets_.emplace(key, value);
    return Status::Ok();
  }));
  return reader;
}

Status EtcdFileReader::Damaged(const std::string& what) const {
  return Status::DataLoss(path_ + ": damaged: " + what);
}

Status EtcdFileReader::ReadMeta() {
  input_.seekg(0);
  const FoundMeta found = FindMeta(ReadBegin(input_));
  if (found.page_bytes < kPageBytes || found.page_bytes > kPageBytesMax) return Damaged("neither meta page is whole");
  meta_ = found.meta;
  page_bytes_ = found.page_bytes;
  if (meta_.pages > size_bytes_ / page_bytes_) {
    return Damaged("it has " + std::to_string(size_bytes_ / page_bytes_) + " pages, and " +
                   std::to_string(meta_.pages) + " are in use");
  }
  nodes_left_ = meta_.pages;
  return Status::Ok();
}

Status EtcdFileReader::CheckDigest() {
  if (size_bytes_ % page_bytes_ != kDigestBytes) return Status::Ok();
  Sha256 sha;
  std::string piece(kPieceBytes, '\0');
  input_.seekg(0);
  for (std::uint64_t left = size_bytes_ - kDigestBytes; left > 0;) {
    const std::uint64_t length = std::min<std::uint64_t>(left, piece.size());
    if (!input_.read(piece.data(), static_cast<std::streamsize>(length))) return Damaged("it cannot be read");
    sha.Add(std::string_view(piece).substr(0, length));
    left -= length;
  }
  digest_.resize(kDigestBytes);
  if (!input_.read(digest_.data(), kDigestBytes)) return Damaged("it cannot be read");
  return digest_ == sha.Digest() ? Status::Ok() : Damaged("its bytes do not have the digest at its end");
}

Result<std::string> EtcdFileReader::ReadNode(std::uint64_t page) {
  const std::string name = "page " + std::to_string(page);
  if (page >= meta_.pages) return Damaged("there is no " + name);
  std::string node(page_bytes_, '\0');
  input_.seekg(static_cast<std::streamoff>(page * page_bytes_));
  if (!input_.read(node.data(), static_cast<std::streamsize>(node.size()))) return Damaged(name + " cannot be read");
  Reader r(node);
  const std::uint64_t number = r.Get64();
  r.Get32();
  const std::uint64_t more = r.Get32();
  if (number != page || more >= meta_.pages - page) return Damaged(name + " is another one");
  node.resize((more + 1) * page_bytes_);
  if (more > 0 && !input_.read(node.data() + page_bytes_, static_cast<std::streamsize>(more * page_bytes_))) {
    return Damaged(name + " cannot be read");
  }
  return node;
}

Status EtcdFileReader::WalkPage(std::uint64_t page, const VisitElement& visit) {
  if (depth_ >= kDepthMax || nodes_left_ == 0) return Damaged("its pages go in a circle");
  --nodes_left_;
  const Result<std::string> node = ReadNode(page);
  if (!node.ok()) return node.status();
  ++depth_;
  Status walked = WalkNode(*node, visit);
  --depth_;
  return walked;
}

Status EtcdFileReader::WalkNode(std::string_view node, const VisitElement& visit) {
  Reader header(node);
  const std::uint64_t page = header.Get64();
  const std::uint32_t kind_and_count = header.Get32();
  const std::uint32_t kind = kind_and_count & 0xffff;
  const std::size_t count = kind_and_count >> 16;
  const auto damaged = [&] { return Damaged("what lies on page " + std::to_string(page)); };
  if ((kind != kBranch && kind != kLeaf) || kHeaderBytes + count * kElementBytes > node.size()) return damaged();
  std::vector<std::uint64_t> children;
  for (std::size_t i = 0; i < count; ++i) {
    const std::string_view element = node.substr(kHeaderBytes + i * kElementBytes);
    Reader r(element);
    const std::uint32_t flags = kind == kLeaf ? r.Get32() : 0;
    const std::size_t at = r.Get32();
    const std::size_t key_bytes = r.Get32();
    const std::size_t value_bytes = kind == kLeaf ? r.Get32() : 0;
    if (at + key_bytes + value_bytes > element.size()) return damaged();
    if (kind == kBranch) {
      if (!after_.empty() && element.substr(at, key_bytes) <= after_) children.clear();
      children.push_back(r.Get64());
    } else {
      RETURN_IF_ERROR(visit(flags != 0, element.substr(at, key_bytes), element.substr(at + key_bytes, value_bytes)));
    }
  }
  for (const std::uint64_t child : children) RETURN_IF_ERROR(WalkPage(child, visit));
  return Status::Ok();
}

std::vector<std::string> EtcdFileReader::Buckets() const {
  std::vector<std::string> names;
  names.reserve(buckets_.size());
  for (const auto& [name, root] : buckets_) names.push_back(name);
  return names;
}

Status EtcdFileReader::Walk(std::string_view bucket, const Visit& visit, std::string_view after) {
  after_ = after;
  const auto found = buckets_.find(bucket);
  if (found == buckets_.end()) return Status::Ok();
  std::string last;
  const auto pass = [&](bool nested, std::string_view key, std::string_view value) {
    if (key <= last) return Damaged("the keys of bucket " + found->first + " are not in their order");
    last = key;
    return nested || key <= after_ ? Status::Ok() : visit(key, value);
  };
  nodes_left_ = meta_.pages;
  const std::uint64_t root = Reader(found->second).Get64();
  if (root != 0) return WalkPage(root, pass);
  if (found->second.size() < kBucketBytes + kHeaderBytes) return Damaged("bucket " + found->first);
  return WalkNode(std::string_view(found->second).substr(kBucketBytes), pass);
}

}  // namespace quorate::server::etcd_file
