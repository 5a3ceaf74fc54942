// Writes, watches and waits for a lock while client_library_test.py kills the connected member. The watch must deliver
// each key once and in order, and the lock must pass from the first client to the second.
#include <quorate/client.h>

#include <cstdio>
#include <iostream>
#include <string>

namespace {

// The Missing condition makes it safe to retry a write whose outcome is unknown.
void Write(quorate::Client& client, const std::string& key) {
  for (;;) {
    const auto put = client.Do(quorate::Txn().If(quorate::Missing(key)).Then(quorate::Put{key}));
    if (put.ok()) return;
    std::cerr << key << ": " << put.error().text << "\n";
    if (!put.error().may_have_happened && put.error().code != quorate::ErrorCode::kUnavailable)
      throw quorate::Failure(put.error());
  }
}

}  // namespace

int main(int, char** arguments) {
  constexpr int kKeys = 20;
  quorate::Client client(arguments[1]);
  const std::int64_t begin = client.Put("begin", "").value().revision;
  quorate::Watcher watcher = client.Watch({quorate::Keys::Prefix("count/"), begin});
  quorate::Held lock = client.Lock("counter").value();
  quorate::Client second(arguments[1]);
  std::future<quorate::Reply<quorate::Held>> waiter = second.Async(quorate::Acquire{"counter", "second"});
  for (int i = 0; i < kKeys; ++i) {
    if (i == kKeys / 2) {
      std::cout << "half" << std::endl;
      std::getchar();  // The test kills the member in the meantime.
    }
    Write(client, "count/" + std::to_string(i));
  }
  for (int seen = 0; seen < kKeys;) {
    for (const quorate::Event& event : watcher.Next(std::chrono::seconds(60)).value().events) {
      if (event.item.key != "count/" + std::to_string(seen++))
        throw std::runtime_error("not in order: " + event.item.key);
    }
  }
  const bool held =
      !lock.lost().stop_requested() && waiter.wait_for(std::chrono::seconds(0)) == std::future_status::timeout;
  lock.Release().value();
  const quorate::Held next = waiter.get().value();
  const std::string holder = client.Do(quorate::LeaderOf("counter")).value().first()->value;
  std::cout << (held && next.revision() > lock.revision() ? "all, and the lock went from the first to the "
                                                          : "not so: ")
            << holder << std::endl;
}
