#include "env/send_window.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <cstdint>
#include <deque>

#include "base/time_units.h"

namespace quorate::env {
namespace {

// A heartbeat that is sent with a frame waits as long as that frame does. The times are those of a model.
TEST(SendWindowTest, FillsEachLinkAndKeepsItsQueueShort) {
  constexpr std::uint64_t kFrameBytes = 64 << 10, kWarmUpNs = 5 * kSecond;
  for (const std::uint64_t round_trip_ns :
       {kMillisecond / 5, 10 * kMillisecond, 80 * kMillisecond, 200 * kMillisecond}) {
    for (const std::uint64_t bytes_per_second : {1'000'000, 10'000'000, 100'000'000}) {
      SCOPED_TRACE(testing::Message() << round_trip_ns << " ns, " << bytes_per_second << " bytes/s");
      const std::uint64_t frame_ns = kFrameBytes * kSecond / bytes_per_second;
      const std::uint64_t queue_max_ns = std::max(round_trip_ns / 4, 50 * kMillisecond) + 3 * frame_ns;
      SendWindow window(8 * kFrameBytes, kFrameBytes);
      std::deque<std::uint64_t> acknowledgements_ns;
      for (std::uint64_t now_ns = 0, link_free_ns = 0, sent = 0, kept = 0; now_ns < 2 * kWarmUpNs;) {
        while (sent + kFrameBytes <= kept + window.bytes()) {
          if (now_ns > kWarmUpNs) {
            ASSERT_GE(link_free_ns, now_ns) << "the link was idle";
            ASSERT_LE(link_free_ns - now_ns, queue_max_ns);
          }
          link_free_ns = std::max(link_free_ns, now_ns) + frame_ns;
          acknowledgements_ns.push_back(link_free_ns + round_trip_ns);
          sent += kFrameBytes;
          window.OnSent(sent, sent - kept, now_ns);
        }
        now_ns = acknowledgements_ns.at(0);
        acknowledgements_ns.pop_front();
        kept += kFrameBytes;
        window.OnAcknowledged(kept, now_ns);
      }
    }
  }
}

}  // namespace
}  // namespace quorate::env
