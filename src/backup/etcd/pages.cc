#include "backup/etcd/pages.h"

#include <utility>

#include "base/codec.h"

namespace quorate::server::etcd_file {
namespace {

constexpr std::uint32_t kMagic = 0xED0CDAED;
constexpr std::uint32_t kVersion = 2;
constexpr std::size_t kMetaBytes = 56;  // which its checksum covers
constexpr std::uint32_t kBucketFlag = 1;

std::uint64_t Fnv1a(std::string_view bytes) {
  std::uint64_t hash = 0xcbf29ce484222325;
  for (const char byte : bytes) hash = (hash ^ static_cast<std::uint8_t>(byte)) * 0x100000001b3;
  return hash;
}

void PutHeader(Writer& w, std::uint64_t page, std::uint16_t kind, std::size_t count, std::uint64_t pages) {
  w.Put64(page);
  w.Put32(kind | static_cast<std::uint32_t>(count) << 16);
  w.Put32(static_cast<std::uint32_t>(pages - 1));
}

std::string Padded(Writer w) {
  std::string page = std::move(w).Take();
  page.resize(PagesFor(page.size()) * kPageBytes);
  return page;
}

}  // namespace

std::uint64_t PagesFor(std::size_t node_bytes) {
  return (node_bytes + kPageBytes - 1) / kPageBytes;
}

std::string EncodeMeta(std::uint64_t page, const Meta& meta) {
  Writer body;
  body.Put32(kMagic);
  body.Put32(kVersion);
  body.Put32(kPageBytes);
  body.Put32(0);  // flags
  body.Put64(meta.root);
  body.Put64(0);  // the root's sequence
  body.Put64(meta.freelist);
  body.Put64(meta.pages);
  body.Put64(page);  // the transaction: the later one of the two counts
  Writer w(kPageBytes);
  PutHeader(w, page, kMeta, 0, 1);
  w.PutRaw(body.str());
  w.Put64(Fnv1a(body.str()));
  return Padded(std::move(w));
}

std::string EncodeFreelist(std::uint64_t page) {
  Writer w(kPageBytes);
  PutHeader(w, page, kFreelist, 0, 1);
  return Padded(std::move(w));
}

std::string EncodeLeaf(std::uint64_t page, const std::vector<Element>& elements) {
  std::size_t size = kHeaderBytes + elements.size() * kElementBytes;
  std::size_t to_data = elements.size() * kElementBytes;  // from the element at hand
  for (const Element& element : elements) size += element.key.size() + element.value.size();
  Writer w(PagesFor(size) * kPageBytes);
  PutHeader(w, page, kLeaf, elements.size(), PagesFor(size));
  for (const Element& element : elements) {
    w.Put32(element.bucket ? kBucketFlag : 0);
    w.Put32(static_cast<std::uint32_t>(to_data));
    w.Put32(static_cast<std::uint32_t>(element.key.size()));
    w.Put32(static_cast<std::uint32_t>(element.value.size()));
    to_data += element.key.size() + element.value.size() - kElementBytes;
  }
  for (const Element& element : elements) {
    w.PutRaw(element.key);
    w.PutRaw(element.value);
  }
  return Padded(std::move(w));
}

std::string EncodeBranch(std::uint64_t page, const std::vector<Child>& children) {
  std::size_t size = kHeaderBytes + children.size() * kElementBytes;
  std::size_t to_data = children.size() * kElementBytes;
  for (const Child& child : children) size += child.first_key.size();
  Writer w(PagesFor(size) * kPageBytes);
  PutHeader(w, page, kBranch, children.size(), PagesFor(size));
  for (const Child& child : children) {
    w.Put32(static_cast<std::uint32_t>(to_data));
    w.Put32(static_cast<std::uint32_t>(child.first_key.size()));
    w.Put64(child.page);
    to_data += child.first_key.size() - kElementBytes;
  }
  for (const Child& child : children) w.PutRaw(child.first_key);
  return Padded(std::move(w));
}

std::string EncodeBucket(std::uint64_t root) {
  Writer w;
  w.Put64(root);
  w.Put64(0);  // its sequence
  return std::move(w).Take();
}

bool DecodeMeta(std::string_view page, Meta* meta, std::uint32_t* page_bytes, std::uint64_t* transaction) {
  if (page.size() < kHeaderBytes + kMetaBytes + 8) return false;
  const std::string_view body = page.substr(kHeaderBytes, kMetaBytes);
  Reader r(page.substr(kHeaderBytes));
  if (r.Get32() != kMagic || r.Get32() != kVersion) return false;
  *page_bytes = r.Get32();
  r.Get32();
  meta->root = r.Get64();
  r.Get64();
  meta->freelist = r.Get64();
  meta->pages = r.Get64();
  *transaction = r.Get64();
  return r.Get64() == Fnv1a(body);
}

}  // namespace quorate::server::etcd_file
