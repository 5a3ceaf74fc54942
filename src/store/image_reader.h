// ImageReader: the tables of a pinned Image, the engine's view and what lies above it merged, without dead rows.
//
// Used by snapshots, by the hash of the keyspace and by tests. Thread rule: any thread, one call at a time; it blocks.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "store/dead_lists.h"
#include "store/write_buffer.h"

namespace quorate::store {

class ImageReader {
 public:
  explicit ImageReader(Image image) : image_(std::move(image)) {}
  ImageReader(const ImageReader&) = delete;
  ImageReader& operator=(const ImageReader&) = delete;

  const Image& image() const { return image_; }
  // As EngineView::Scan.
  Status Scan(Table table, std::string_view begin, std::string_view end, const ScanVisitor& visit) {
    return filter_.Scan(table, begin, end, visit);
  }

 private:
  // What lies above the view: per place the last word, and the ranges that are gone.
  struct Above {
    std::vector<TableWrite> writes;  // ascending, each place once
    std::vector<TableRange> erased;
  };

  // A range of one table in which the view has no row.
  struct Gap {
    std::string begin;
    std::optional<std::string> end;  // Unset at the end of the table.
  };

  Status ScanView(Table table, std::string_view begin, std::string_view end, const ScanVisitor& visit);
  Status ScanWithDeadRows(Table table, std::string_view begin, std::string_view end, const ScanVisitor& visit);
  const Above& above();
  bool Erased(Table table, std::string_view key) const;

  Image image_;
  std::optional<Above> above_;
  std::map<Table, Gap> gaps_;  // The last one that was met in each table.
  DeadRowFilter filter_{std::bind_front(&ImageReader::ScanWithDeadRows, this)};
};

}  // namespace quorate::store
