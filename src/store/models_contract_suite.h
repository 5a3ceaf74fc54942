// Contract tests for a Timeline that several data models write to. Each engine's test instantiates the suite with its
// own EngineMaker.
#pragma once

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <functional>
#include <iterator>
#include <map>
#include <memory>
#include <random>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "store/engine_contract_suite.h"
#include "store/image_reader.h"
#include "store/timeline.h"
#include "store/write_buffer.h"

namespace quorate::store {

// ReferenceKeyspace is the expected state of one model: every record ever written to each key.
struct ReferenceRecord {
  RecordKey at;
  bool deleted = false;
  std::string text;  // The formatted result of reading the record.
};
struct ReferenceKeyspace {
  std::map<std::string, std::vector<ReferenceRecord>> keys;
  Revision compacted = 0;

  static const ReferenceRecord* NewestAt(const std::vector<ReferenceRecord>& records, Revision at) {
    const ReferenceRecord* newest = nullptr;
    for (const ReferenceRecord& record : records) {
      if (record.at.revision <= at) newest = &record;
    }
    return newest;
  }
  std::vector<std::string> LiveAt(Revision at) const {
    std::vector<std::string> live;
    for (const auto& [key, records] : keys) {
      const ReferenceRecord* newest = NewestAt(records, at);
      if (newest != nullptr && !newest->deleted) live.push_back(newest->text);
    }
    return live;
  }
  // Returns the records that survive compaction, in write order.
  std::map<RecordKey, std::string> Kept() const {
    std::map<RecordKey, std::string> kept;
    for (const auto& [key, records] : keys) {
      const ReferenceRecord* newest = NewestAt(records, compacted);
      for (const ReferenceRecord& record : records) {
        const bool last = &record == newest && (!record.deleted || record.at.revision == compacted);
        if (last || record.at.revision > compacted) kept.emplace(record.at, record.text);
      }
    }
    return kept;
  }
};

class ModelsContract : public testing::TestWithParam<EngineMaker> {
 protected:
  ModelsContract() : under_test_(GetParam().make()) { Open(); }

  Keyspace& keys(Model model) { return timeline_->keyspace(model); }
  // Runs timers and the engine's background work until `ready` returns true.
  void RunUntil(const std::function<bool()>& ready) {
    while (!ready() && !HasFatalFailure()) {
      under_test_->RunTimers();
      bool answered = false;
      under_test_->engine().Read(
          nullptr, [](const EngineView&) { return Status(); }, [&](const Status&) { answered = true; });
      ASSERT_TRUE(under_test_->RunUntil([&] { return answered; }));
    }
  }
  void Open() {
    buffer_ = std::make_unique<WriteBuffer>(under_test_->engine(),
                                            WriteBufferOptions{.batch_records = 60, .recent_bytes = 0});
    ASSERT_TRUE(buffer_->Load().ok());
    TimelineOptions options;
    options.cache_bytes = 0;
    options.rows = {.compaction_chunk = 50, .compaction_step = 20, .compaction_run = 4, .hash_chunk = 10};
    Result<std::unique_ptr<Timeline>> timeline = Timeline::Open(*buffer_, std::move(options));
    ASSERT_TRUE(timeline.ok()) << timeline.status().message();
    timeline_ = *std::move(timeline);
    timeline_->Start();
  }
  void Flush() {
    bool flushed = false;
    buffer_->Flush([&](const Status& status) { flushed = status.ok(); });
    RunUntil([&] { return flushed; });
  }
  void Restart() {
    Flush();
    timeline_.reset();
    buffer_.reset();
    under_test_->Crash();
    Open();
  }
  // Exports all rows as a snapshot and installs them as a new state, as a lagging replica would.
  void Reinstall() {
    ImageReader image(buffer_->Pin());
    const Bytes local(image.image().local.Encode());
    const LogIndex applied = image.image().applied;
    std::vector<TableWrite> rows;
    for (const Table table : kReplicatedTables) {
      ASSERT_TRUE(image
                      .Scan(table, {}, {},
                            [&](std::string_view key, std::string_view value) {
                              rows.push_back({table, std::string(key), Bytes::Copy(value)});
                              return true;
                            })
                      .ok());
    }
    Flush();
    timeline_.reset();
    buffer_.reset();
    const std::unique_ptr<EngineInstall> install = under_test_->engine().BeginInstall(applied);
    int steps = 0;
    const auto done = [&](const Status& status) { steps += status.ok() ? 1 : 100; };
    install->Add(std::move(rows), done);
    RunUntil([&] { return steps == 1; });
    install->Finish({{Table::kLocal, std::string(LocalState::kKey), local}}, done);
    RunUntil([&] { return steps == 2; });
    Open();
  }

  void Begin() { timeline_->Begin(); }
  std::size_t Commit() {
    const std::size_t events = timeline_->Commit().size();
    buffer_->Commit(buffer_->applied().Next());
    return events;
  }
  Revision Put(Model model, std::string_view key, std::string value, std::string_view model_data = {}) {
    Begin();
    keys(model).Put(key, Bytes(std::move(value)), 0, model_data);
    Commit();
    return timeline_->revision();
  }
  void Delete(Model model, std::string_view key) {
    Begin();
    EXPECT_TRUE(keys(model).Delete(key));
    Commit();
  }
  // Compacts, and waits until the records are physically removed.
  void Compact(Model model, Revision at) {
    keys(model).Compact(at);
    buffer_->Commit(buffer_->applied().Next());
    RunUntil([&] { return keys(model).stats().compaction_backlog == 0; });
    Flush();
  }

  static std::string Format(const KeyValue& kv) {
    std::string text = kv.key.ToString() + "=" + kv.value.ToString();
    if (!kv.own.empty()) text += " own " + kv.own.ToString();
    return text + " " + std::to_string(kv.create_revision) + "/" + std::to_string(kv.mod_revision) + "/" +
           std::to_string(kv.version);
  }
  static std::string FormatDeleted(std::string_view key) { return std::string(key) + " is deleted"; }
  std::vector<std::string> RangeAll(Model model, Revision at = 0) {
    const std::string_view everything("\0", 1);
    std::vector<std::string> all;
    for (const KeyValue& kv : keys(model).Range(everything, everything, {.revision = at}).kvs)
      all.push_back(Format(kv));
    return all;
  }
  std::vector<std::string> History(Model model) {
    std::vector<std::string> events;
    const Revision to = timeline_->revision();
    for (Revision next = keys(model).compact_revision(); next <= to;) {
      next = 1 + timeline_->History(model, next, to, 7, [&](const Event& event) {
        EXPECT_EQ(event.model, model);
        const bool deleted = event.type == Event::Type::kDelete;
        events.push_back(deleted ? FormatDeleted(event.kv.key.view()) : Format(event.kv));
      });
    }
    return events;
  }
  // Returns the keys of all records stored in the engine.
  std::vector<RecordKey> StoredRecordKeys() {
    std::vector<RecordKey> record_keys;
    const Status status = under_test_->engine().Pin()->Scan(Table::kKv, {}, {}, [&](std::string_view key, auto) {
      record_keys.push_back(DecodeRecordKey(key));
      return true;
    });
    EXPECT_TRUE(status.ok()) << status.message();
    return record_keys;
  }

  void WriteRandomTransaction(std::mt19937_64& random, ByModel<ReferenceKeyspace>& reference);
  void CheckAll(std::mt19937_64& random, const ByModel<ReferenceKeyspace>& reference);

  std::unique_ptr<EngineUnderTest> under_test_;
  std::unique_ptr<WriteBuffer> buffer_;
  std::unique_ptr<Timeline> timeline_;
};

TEST_P(ModelsContract, SameKeyInTwoModelsHasSeparateHistories) {
  using testing::ElementsAre;
  const std::string large(300, 'x');
  Put(Model::kEtcd, "a", "1");             // 2
  Put(Model::kLock, "a", large, "owner");  // 3
  Begin();                                 // 4
  keys(Model::kLock).Put("a", Bytes(std::string("held")), 0, "next");
  keys(Model::kEtcd).Put("a", Bytes(large), 0);
  EXPECT_EQ(Commit(), 2u);
  Delete(Model::kLock, "a");    // 5
  Put(Model::kEtcd, "a", "3");  // 6
  Put(Model::kLock, "a", "4");  // 7
  const std::string etcd_at_4 = "a=" + large + " 2/4/2";
  const std::string lock_at_3 = "a=" + large + " own owner 3/3/1";
  const auto check = [&](std::string_view when) {
    EXPECT_EQ(timeline_->revision(), 7) << when;
    EXPECT_THAT(RangeAll(Model::kEtcd), ElementsAre("a=3 2/6/3")) << when;
    EXPECT_THAT(RangeAll(Model::kEtcd, 5), ElementsAre(etcd_at_4)) << when;
    EXPECT_THAT(RangeAll(Model::kLock), ElementsAre("a=4 7/7/1")) << when;
    EXPECT_THAT(RangeAll(Model::kZnode), ElementsAre()) << when;
  };
  EXPECT_THAT(History(Model::kEtcd), ElementsAre("a=1 2/2/1", etcd_at_4, "a=3 2/6/3"));
  EXPECT_THAT(History(Model::kLock), ElementsAre(lock_at_3, "a=held own next 3/4/2", FormatDeleted("a"), "a=4 7/7/1"));
  check("at first");
  Restart();
  check("after a restart");
  Compact(Model::kEtcd, 5);
  EXPECT_THAT(RangeAll(Model::kLock, 3), ElementsAre(lock_at_3)) << "it was not compacted";
  EXPECT_THAT(History(Model::kEtcd), ElementsAre("a=3 2/6/3"));
  check("after a compaction of etcd's");
  Reinstall();
  EXPECT_THAT(RangeAll(Model::kLock, 3), ElementsAre(lock_at_3));
  EXPECT_EQ(keys(Model::kEtcd).compact_revision(), 5);
  check("from a snapshot");
  Compact(Model::kLock, 6);
  check("after a compaction of the locks");
  Restart();
  EXPECT_EQ(keys(Model::kEtcd).compact_revision(), 5);
  EXPECT_EQ(keys(Model::kLock).compact_revision(), 6);
  EXPECT_THAT(History(Model::kLock), ElementsAre("a=4 7/7/1"));
  check("after all of it");
}

TEST_P(ModelsContract, CompactionKeepsRecordsOfOtherModels) {
  for (int i = 0; i < 20; ++i) Put(Model::kEtcd, "k", std::to_string(i));
  const Revision lock = Put(Model::kLock, "k", "held");
  for (int i = 0; i < 20; ++i) Put(Model::kEtcd, "k", std::to_string(i));
  Flush();
  Compact(Model::kEtcd, timeline_->revision());
  EXPECT_THAT(StoredRecordKeys(), testing::ElementsAre(RecordKey{lock, 0}, RecordKey{timeline_->revision(), 0}));
  EXPECT_THAT(RangeAll(Model::kLock), testing::SizeIs(1));
}

TEST_P(ModelsContract, LastRevisionSurvivesCompactionAndRestart) {
  Put(Model::kEtcd, "a", "1");
  Put(Model::kLock, "a", "1");
  Delete(Model::kEtcd, "a");
  Delete(Model::kLock, "a");
  const Revision last = timeline_->revision();
  Compact(Model::kEtcd, last);
  Compact(Model::kLock, last);
  Restart();
  EXPECT_EQ(timeline_->revision(), last);
  EXPECT_EQ(Put(Model::kEtcd, "a", "2"), last + 1);
}

inline void ModelsContract::WriteRandomTransaction(std::mt19937_64& random, ByModel<ReferenceKeyspace>& reference) {
  const Revision revision = timeline_->revision() + 1;
  std::uint32_t sub = 0;
  Begin();
  for (std::uint64_t left = random() % 5; left > 0; --left) {
    const auto model = static_cast<Model>(random() % kModels);
    const std::string key(1, static_cast<char>('a' + random() % 4));
    std::vector<ReferenceRecord>& records = reference[model].keys[key];
    if (random() % 3 == 0) {
      const bool exists = !records.empty() && !records.back().deleted;
      EXPECT_EQ(keys(model).Delete(key), exists);
      if (exists) records.push_back({{revision, sub++}, true, FormatDeleted(key)});
      continue;
    }
    const std::string value(random() % 200, static_cast<char>('0' + random() % 10));
    keys(model).Put(key, Bytes(value), 0, model == Model::kEtcd ? std::string_view() : std::string_view(key));
    records.push_back({{revision, sub++}, false, Format(*keys(model).Get(key))});
    EXPECT_THAT(records.back().text, testing::StartsWith(key + "=" + value));
  }
  EXPECT_EQ(Commit(), sub);
  EXPECT_EQ(timeline_->revision(), sub == 0 ? revision - 1 : revision);
}

inline void ModelsContract::CheckAll(std::mt19937_64& random, const ByModel<ReferenceKeyspace>& reference) {
  std::map<RecordKey, std::string> all_kept;
  for (std::size_t i = 0; i < kModels; ++i) {
    const auto model = static_cast<Model>(i);
    const ReferenceKeyspace& expected = reference[model];
    const Revision now = timeline_->revision();
    const Revision at =
        expected.compacted + static_cast<Revision>(random() % static_cast<std::uint64_t>(now - expected.compacted + 1));
    EXPECT_EQ(RangeAll(model), expected.LiveAt(now));
    if (at > 0) {
      EXPECT_EQ(RangeAll(model, at), expected.LiveAt(at)) << "at " << at;
    }
    std::vector<std::string> events;
    for (const auto& [record_key, text] : expected.Kept()) {
      if (record_key.revision >= expected.compacted) events.push_back(text);
      all_kept.emplace(record_key, text);
    }
    EXPECT_EQ(History(model), events);
  }
  Flush();
  std::vector<RecordKey> record_keys;
  record_keys.reserve(all_kept.size());
  for (const auto& [record_key, text] : all_kept) record_keys.push_back(record_key);
  EXPECT_EQ(StoredRecordKeys(), record_keys);
}

TEST_P(ModelsContract, RandomOperationsOnSeveralModelsMatchReference) {
  for (std::uint64_t seed = 1; seed <= GetParam().seeds && !HasFailure(); ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    timeline_.reset();
    buffer_.reset();
    under_test_ = GetParam().make();
    Open();
    std::mt19937_64 random(seed);
    ByModel<ReferenceKeyspace> reference;
    for (int step = 0; step < 80 && !HasFailure(); ++step) {
      const std::uint64_t choice = random() % 40;
      if (choice == 0) Restart();
      if (choice == 1) Reinstall();
      if (choice < 4) CheckAll(random, reference);
      if (choice >= 4 && choice < 7) {
        const auto model = static_cast<Model>(random() % kModels);
        const Revision at = timeline_->revision() - static_cast<Revision>(random() % 5);
        if (at > std::max<Revision>(reference[model].compacted, 1)) Compact(model, reference[model].compacted = at);
      }
      WriteRandomTransaction(random, reference);
    }
    CheckAll(random, reference);
  }
}

}  // namespace quorate::store
