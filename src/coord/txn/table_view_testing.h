// TableViewTest is a test fixture that provides Tables over the memory engine, without a Machine. Not thread-safe.
#pragma once

#include <gtest/gtest.h>

#include <string_view>

#include "coord/tables.h"
#include "store/engine_memory/memory_engine.h"
#include "store/executor_testing.h"

namespace quorate::coord::cross_space {

class TableViewTest : public testing::Test {
 protected:
  void EndEntry() { buffer_.Commit(buffer_.applied().Next()); }
  void Flush() {
    buffer_.Flush([](const Status&) {});
    executor_.RunDue();
  }
  // Returns a new view of Table::kIntent, as after a restart.
  template <class View>
  View Reloaded() {
    EndEntry();
    Flush();
    View view(tables_);
    Tables(buffer_).Scan(store::Table::kIntent, [&view](std::string_view key, std::string_view row) {
      EXPECT_FALSE(view.Load(key, "damaged"));
      EXPECT_FALSE(view.Load("misplaced", row));
      EXPECT_FALSE(view.Load("invalid", row));
      EXPECT_TRUE(view.Load(key, row));
    });
    return view;
  }

  Status read_status_;  // The result of the engine's background reads.
  env::ManualExecutor executor_;
  store::MemoryStorage storage_;
  store::MemoryEngine engine_{storage_, executor_, {{}, {}, {}, [this] { return read_status_; }}};
  store::WriteBuffer buffer_{engine_};
  Tables tables_{buffer_};
};

}  // namespace quorate::coord::cross_space
