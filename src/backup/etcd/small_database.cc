#include "backup/etcd/small_database.h"

#include "backup/etcd/buckets.h"
#include "backup/etcd/pages.h"
#include "etcd/kv.pb.h"

namespace quorate::server::etcd_file {

std::string EncodeSmallDatabase(const std::vector<store::KeyValue>& keys) {
  const std::uint64_t freelist_page = 2, names_page = 3;
  std::map<std::string, Bucket> buckets;
  buckets[std::string(kMetaBucket)][std::string(kConsistentIndex)] = Ordered(1);  // Readers take zero as damage.
  std::uint32_t position = 0;
  for (const store::KeyValue& key : keys) {
    mvccpb::KeyValue record;
    record.set_key(std::string(key.key.view()));
    record.set_value(std::string(key.value.view()));
    record.set_create_revision(key.create_revision);
    record.set_mod_revision(key.mod_revision);
    record.set_version(key.version);
    buckets[std::string(kKeyBucket)][EncodeRevisionKey({{key.mod_revision, position++}})] = record.SerializeAsString();
  }
  std::vector<Element> names;
  std::string pages;
  const Meta meta{names_page, freelist_page, WriteBuckets(buckets, names_page + 1, &names, &pages)};
  return EncodeMeta(0, meta) + EncodeMeta(1, meta) + EncodeFreelist(freelist_page) + EncodeLeaf(names_page, names) +
         pages;
}

}  // namespace quorate::server::etcd_file
