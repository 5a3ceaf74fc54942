// The machine's end of snapshots: an image of its tables as a source of rows, and a sink that makes rows the new state.
//
// Made by Machine. Thread rule: the executor's thread; rows are read and written in the engine's pool.
//
// The rows are all replicated tables, in order, preceded by the row of kLocal with the source's bookkeeping: with it
// both ends check that the rows have the state hash. Every value is checked against the checksum in its record.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "coord/state.h"
#include "replica/state_machine.h"
#include "store/image_reader.h"
#include "store/state_verifier.h"

namespace quorate::coord {

class ImageSource final : public replica::SnapshotSource {
 public:
  ImageSource(store::Engine& engine, store::Image image, Revision revision, std::uint64_t size_bytes);

  LogIndex applied() const override { return reader_->image().applied; }
  Revision revision() const override { return revision_; }
  std::uint64_t state_hash() const override { return reader_->image().local.hash; }
  std::uint64_t size_estimate_bytes() const override { return size_bytes_; }
  void Read(std::uint8_t table, std::string key, std::size_t bytes_max,
            std::function<void(Result<std::vector<replica::SnapshotRow>>)> done) override;

 private:
  class FirstPass;

  store::Engine& engine_;
  const std::weak_ptr<const bool> engine_lives_ = engine_.life();  // a download may outlast its group
  env::Executor& executor_ = engine_.executor();
  std::shared_ptr<store::ImageReader> reader_;
  std::shared_ptr<FirstPass> first_pass_;
  const Revision revision_;
  const std::uint64_t size_bytes_;
};

class InstallSink final : public replica::SnapshotSink {
 public:
  // `flip` puts the new state in the old one's place, once the engine has; it may fail to open, and it takes its time.
  // `resident_bytes` estimates the memory that the new state needs.
  using Flip = std::function<void(std::uint64_t resident_bytes, std::function<void(Status)> done)>;
  // Rows of a feature level above `level_max` are refused. `old_lives`: false when the engine has another state than
  // `old` already, which could not be opened: then the old one must not write again, whatever becomes of this.
  InstallSink(store::WriteBuffer& old, bool old_lives, LogIndex last, std::uint32_t level_max, Flip flip);
  ~InstallSink() override;

  void Add(std::vector<replica::SnapshotRow> rows, std::function<void(Status)> done) override;
  void Finish(std::uint64_t state_hash, std::function<void(Status)> done) override;

 private:
  Status Check(const replica::SnapshotRow& row);
  Status CheckWhole(std::uint64_t state_hash) const;
  void AddNow(std::vector<store::TableWrite> rows, std::function<void(Status)> done);

  store::WriteBuffer* old_;
  const bool old_lives_;
  store::Engine& engine_;
  const LogIndex last_;
  const std::uint32_t level_max_;
  Flip flip_;
  std::unique_ptr<store::EngineInstall> install_;  // begun with the first rows, when nothing else is written
  store::StateVerifier verifier_;
  std::uint64_t resident_bytes_ = 0;
  Status level_;  // whether this build knows the rows' feature level
  std::shared_ptr<const bool> alive_ = std::make_shared<const bool>(true);
};

}  // namespace quorate::coord
