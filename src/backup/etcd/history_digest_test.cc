#include "backup/etcd/history_digest.h"

#include <gtest/gtest.h>

namespace quorate::server::etcd_file {
namespace {

// `records` has a revision, a key and a value for each record, as in "2a1 3a-". The value "-" is a deletion.
HistoryDigest DigestOf(std::string_view records, Revision committed, Revision compacted) {
  HistoryDigestBuilder builder(committed, compacted);
  for (std::size_t at = 0; at < records.size(); at += 4) {
    const Revision revision = records[at] - '0';
    const std::string_view key = records.substr(at + 1, 1);
    const std::string_view value = records.substr(at + 2, 1);
    const Bytes record =
        value == "-" ? store::EncodeTombstone(key, revision) : store::EncodePut(key, value, 1, revision, 1, 0);
    builder.Add(store::EncodeRecordKey({revision, 0}), store::EncodeRow(record));
  }
  return builder.Take();
}

TEST(HistoryDigestTest, OnlyCommittedRecordsThatCompactionKeepsCanDiffer) {
  struct Case {
    const char* name;
    HistoryDigest other;
    Revision difference;
  };
  const HistoryDigest own = DigestOf("2a1 3b1 4b2 5c1", 4, 0);
  const std::vector<Case> cases = {
      {"behind", DigestOf("2a1", 2, 0), 0},
      {"another write in place of the uncommitted one", DigestOf("2a1 3b1 4b2 5d1", 5, 0), 0},
      {"compacted", DigestOf("2a1 4b2", 4, 4), 0},
      {"no common revision", DigestOf("2a1 8b-", 8, 8), 0},
      {"another value, and no common revision", DigestOf("2a9 8b-", 8, 8), 2},
      {"another key", DigestOf("2x1 3b1 4b2", 4, 0), 2},
      {"a lost old record", DigestOf("2a1 4b2", 4, 0), 3},
      {"a lost live key", DigestOf("4b2", 4, 4), 2},
  };
  for (const Case& one : cases) {
    EXPECT_EQ(FirstDifference(own, one.other).value_or(store::RecordKey()).revision, one.difference) << one.name;
    EXPECT_EQ(FirstDifference(one.other, own).value_or(store::RecordKey()).revision, one.difference) << one.name;
  }
}

TEST(HistoryDigestTest, DamagedEncodingIsRefused) {
  const std::string encoded = EncodeHistoryDigest(DigestOf("2a1 3a-", 3, 1));
  EXPECT_EQ(EncodeHistoryDigest(DecodeHistoryDigest(encoded).value_or(HistoryDigest())), encoded);
  for (std::size_t at = 0; at < encoded.size(); ++at) {
    std::string damaged = encoded;
    damaged[at] ^= 1;
    EXPECT_FALSE(DecodeHistoryDigest(damaged));
    EXPECT_FALSE(DecodeHistoryDigest(encoded.substr(0, at)));
  }
}

}  // namespace
}  // namespace quorate::server::etcd_file
