#include "cli/etcd_commands/range_pages.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <string>
#include <vector>

#include "toolkit/output.h"

namespace quorate::cli::etcdctl {
namespace {

// Serves the keys "k1000" and up, and records the requests.
class RangePagesTest : public ::testing::Test {
 protected:
  static constexpr std::int64_t kRevision = 7;

  etcdserverpb::RangeResponse Serve(const etcdserverpb::RangeRequest& request) const {
    etcdserverpb::RangeResponse response;
    response.mutable_header()->set_revision(kRevision + std::ssize(requests_));  // Other clients write meanwhile.
    for (int i = 0; i < keys_; ++i) {
      const std::string key = "k" + std::to_string(1000 + i);
      if (key < request.key()) continue;
      response.set_count(response.count() + 1);
      if (request.limit() > 0 && response.kvs_size() == request.limit()) continue;
      mvccpb::KeyValue* const kv = response.add_kvs();
      kv->set_key(key);
      kv->set_value(std::string(value_bytes_, 'v'));
    }
    response.set_more(response.count() > response.kvs_size());
    return response;
  }

  // Returns the output, and stores the result in `status_`. The server refuses a limit above `limit_max`.
  std::string PrintRange(const ConnectionArguments& connection = {}, std::int64_t limit_max = 1000) {
    const auto read = [&](const etcdserverpb::RangeRequest& request) -> Result<etcdserverpb::RangeResponse> {
      if (request.limit() > limit_max) return Status(StatusCode::kResourceExhausted, "too large");
      etcdserverpb::RangeResponse response = Serve(request);
      requests_.push_back(request);
      return response;
    };
    requests_.clear();
    request_.set_key("k");
    request_.set_range_end("l");
    testing::internal::CaptureStdout();
    status_ = PrintInPages(read, request_, connection, {.json = connection.json});
    return testing::internal::GetCapturedStdout();
  }

  std::string PrintWithoutPages(const ConnectionArguments& connection = {}) {
    requests_.clear();
    const etcdserverpb::RangeResponse whole = Serve(request_);
    testing::internal::CaptureStdout();
    if (!PrintMessage(whole, connection)) Print(whole, {.json = connection.json});
    return testing::internal::GetCapturedStdout();
  }

  int keys_ = 50;
  std::size_t value_bytes_ = 1;
  etcdserverpb::RangeRequest request_;
  std::vector<etcdserverpb::RangeRequest> requests_;
  Status status_;
};

TEST_F(RangePagesTest, EveryFormatPrintsWhatOneResponseWould) {
  for (const std::string format : {"", "lines", "simple", "json", "fields", "protobuf"}) {
    for (const std::int64_t limit : {0, 1, 32, 33, 49, 50, 51}) {
      ConnectionArguments connection;
      connection.json = format == "lines";
      connection.write_out = format;
      request_.set_limit(limit);
      const std::string paged = PrintRange(connection);
      EXPECT_TRUE(status_.ok());
      EXPECT_EQ(paged, PrintWithoutPages(connection)) << format << " " << limit;
    }
  }
}

TEST_F(RangePagesTest, LaterPagesAreReadAtTheRevisionOfTheFirst) {
  keys_ = 2500;
  for (const std::int64_t revision : {0, 3}) {
    request_.set_revision(revision);
    PrintRange();
    ASSERT_GT(requests_.size(), 2U);
    for (std::size_t i = 1; i < requests_.size(); ++i) {
      EXPECT_EQ(requests_[i].revision(), revision == 0 ? kRevision : revision);
    }
  }
}

TEST_F(RangePagesTest, LargeValuesShortenThePages) {
  value_bytes_ = 300'000;
  PrintRange();
  ASSERT_GT(requests_.size(), 2U);
  EXPECT_LT(requests_[1].limit(), requests_[0].limit());
}

TEST_F(RangePagesTest, RefusedPageIsHalvedDownToOneKey) {
  const std::string paged = PrintRange({}, 3);
  EXPECT_TRUE(status_.ok());
  EXPECT_EQ(paged, PrintWithoutPages());

  EXPECT_EQ(PrintRange({}, 0), "");
  EXPECT_EQ(status_.code(), StatusCode::kResourceExhausted);
}

}  // namespace
}  // namespace quorate::cli::etcdctl
