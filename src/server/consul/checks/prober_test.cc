#include "server/consul/checks/prober.h"

#include <gtest/gtest.h>

#include <optional>

#include "base/time_units.h"
#include "env/disk_testing.h"
#include "env/posix/asio_executor.h"
#include "net/http/http_server.h"
#include "net/server/listener.h"

namespace quorate::server::consul {
namespace {

// Probes an HTTP server on loopback that responds with `http_status_`.
class ProberTest : public ::testing::Test, public net::HttpService {
 protected:
  void SetUp() override {
    const Result<std::uint16_t> port = listener_.Listen("127.0.0.1", 0);
    ASSERT_TRUE(port.ok()) << port.status().message();
    address_ = "127.0.0.1:" + std::to_string(*port);
  }
  void TearDown() override { listener_.Close(); }
  void Handle(const net::HttpRequest&, std::function<void(net::HttpResponse)> done) override {
    done({.status = http_status_, .body = "details"});
  }

  env::AsioExecutor loop_;
  net::Reactor reactor_{loop_.context()};
  net::Listener listener_{reactor_, net::ServerLimits(), nullptr, this};
  std::string address_;
  int http_status_ = 200;
};

TEST_F(ProberTest, HttpCheckPassesOn2xxWarnsOn429AndIsOtherwiseCritical) {
  Prober prober(reactor_, loop_, *net::ParseNetworks("127.0.0.1"));
  const std::pair<int, std::string> cases[] = {{200, "passing"},  {202, "passing"},  {429, "warning"},
                                               {302, "critical"}, {404, "critical"}, {503, "critical"}};
  for (const auto& [http_status, health] : cases) {
    http_status_ = http_status;
    std::optional<CheckResult> result;
    const auto probe = prober.Start({.http = "http://" + address_, .timeout_ns = 60 * kSecond},
                                    [&](CheckResult outcome) { result = std::move(outcome); });
    ASSERT_TRUE(loop_.RunUntil([&] { return result.has_value(); }, 120 * kSecond));
    EXPECT_EQ(result->status, health) << http_status;
    EXPECT_TRUE(result->output.ends_with("Output: details")) << result->output;
  }
}

TEST_F(ProberTest, UnansweredProbeBecomesCriticalOnlyAfterItsTimeout) {
  env::ManualExecutor timers;  // The reactor never runs, so the connection attempt stays pending.
  Prober prober(reactor_, timers, *net::ParseNetworks("127.0.0.1"));
  std::optional<CheckResult> result;
  const auto probe = prober.Start({.tcp = address_, .timeout_ns = 3000 * kSecond},
                                  [&](CheckResult outcome) { result = std::move(outcome); });
  timers.RunFor(1000 * kSecond);
  EXPECT_FALSE(result.has_value());
  timers.RunFor(2001 * kSecond);
  ASSERT_TRUE(result.has_value());
  EXPECT_EQ(result->status, "critical");
  EXPECT_EQ(result->output, "TCP connect " + address_ + ": no answer in time");
}

}  // namespace
}  // namespace quorate::server::consul
