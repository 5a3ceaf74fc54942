// Tests quorate/across.h against a real cluster with the spaces eu, us and asia. cross_space_test.py runs it with two
// arguments: the case and the endpoints.
#include <quorate/across.h>

#include <cstdio>
#include <cstdlib>
#include <source_location>
#include <thread>

namespace {

using namespace quorate;

constexpr std::chrono::minutes kTimeout(2);
const TransactOptions kOptions{kTimeout};

void Expect(bool holds, std::source_location where = std::source_location::current()) {
  if (holds) return;
  std::fprintf(stderr, "%s:%u does not hold\n", where.file_name(), where.line());
  std::_Exit(1);
}

std::string Format(const Found& found) {
  std::string text;
  for (const KeyValue& item : found.items) text += item.key + "=" + item.value + " ";
  return text;
}

CommittedInSpace DoIn(Client& client, const std::string& space, const Step& step) {
  return client.Do(Across{{{space, {{}, {step}, {}}}}}).value().parts[0];
}
std::string ReadAndFormat(Client& client, const std::string& space, const Keys& keys) {
  return Format(DoIn(client, space, {Get{keys}}).at<Found>(0));
}

void BodyRunsAgainIfAReadKeyIsCreatedChangedOrDeleted(Client& client) {
  for (int from = 100; from < 300; from += 100) {  // More keys than a transaction may have compares.
    const auto fill = [from](Draft& draft) {
      for (int i = from; i < from + 100; ++i) draft.Put("eu", "r/" + std::to_string(i), "1");
    };
    Transact(client, fill, kOptions).value();
  }
  const auto tries_with = [&client](const Keys& read, const Step& meanwhile) {
    int tries = 0;
    const auto copy = [&](Draft& draft) {
      draft.Put("us", "copy", Format(draft.Get("eu", read)));
      if (++tries == 1) DoIn(client, "eu", meanwhile);
    };
    Transact(client, copy, kOptions).value();
    Expect(ReadAndFormat(client, "us", "copy") == "copy=" + ReadAndFormat(client, "eu", read) + " ");
    return tries;
  };
  for (const Keys& read : {Keys("r/new"), Keys::Prefix("r/")}) {
    Expect(tries_with(read, {Put{"r/new", "come"}}) == 2);
    Expect(tries_with(read, {Put{"r/new", "changed"}}) == 2);
    Expect(tries_with(read, {Delete{"r/new"}}) == 2);
    Expect(tries_with(read, {Put{"r0", "beside"}}) == 1);
  }
}

void BodyReadsOneSnapshotAcrossSpaces(Client& client) {
  int tries = 0;
  const auto read_both = [&](Draft& draft) {
    const std::string first = Format(draft.Get("eu", "m"));
    const Txn change = Txn().Then(Put{"m", "1"});
    if (++tries == 1) client.Do(Across{{{"eu", change}, {"us", change}}}).value();
    try {
      Expect(Format(draft.Get("us", "m")) == first);
    } catch (...) {
      draft.Put("asia", "m", "never");
    }
  };
  Expect(Transact(client, read_both, kOptions).value().parts.empty());
  Expect(tries == 2 && ReadAndFormat(client, "asia", "m").empty());
}

void DraftReadsItsOwnWrites(Client& client) {
  DoIn(client, "eu", {Txn().Then(Put{"o/a", "1"}, Put{"o/b", "1"}, Put{"o/c", "1"}, Put{"o/z", "1"})});
  const std::string left = "o/b=3 o/y=2 o/z=1 ";
  const auto rewrite = [&left](Draft& draft) {
    draft.Put("eu", "o/d", "2");
    draft.Delete("eu", Keys::Range("o/a", "o/x"));
    draft.Delete("eu", "o/y");
    for (const char* key : {"o/b", "o/y"}) draft.Put("eu", key, "2");
    draft.Put("eu", "o/b", "3");
    const std::vector<Found> found = draft.Get({{"eu", "o/a"}, {"us", "o/b"}, {"eu", Keys::Prefix("o/")}});
    Expect(found[0].items.empty() && found[1].items.empty() && Format(found[2]) == left && found[2].count == 3);
  };
  const CommittedAcross done = Transact(client, rewrite, {.timeout = kNoTimeout, .revisions = true}).value();
  Expect(ReadAndFormat(client, "eu", Keys::Prefix("o/")) == left);
  Expect(DoIn(client, "eu", {Get{"o/b"}}).at<Found>(0).items[0].mod_revision == done.parts[0].revision);
}

void FailedTransactionWritesNothing(Client& client) {
  std::stop_source stop;
  const auto code_after = [&](const std::function<void(Draft&)>& more) {
    const auto body = [&more](Draft& draft) {
      draft.Put("eu", "f", "never");
      more(draft);
    };
    return Transact(client, body, {kTimeout, stop.get_token()}).error().code;
  };
  Expect(code_after([](Draft& draft) { draft.Get("mars", "f"); }) == ErrorCode::kNotFound);
  Expect(code_after([](Draft& draft) { draft.Fence("us", {"none", 1}); }) == ErrorCode::kFailedPrecondition);
  try {
    code_after([](Draft&) { throw std::range_error("too poor"); });
    Expect(false);
  } catch (const std::range_error&) {
    Expect(code_after([&stop](Draft&) { stop.request_stop(); }) == ErrorCode::kCancelled);
  }
  Expect(ReadAndFormat(client, "eu", "f").empty());
}

void ThreadsLoseNoUpdate(Client& client) {
  const auto append = [](Draft& draft) {
    for (const char* space : {"eu", "us", "asia"}) {
      const Found found = draft.Get(space, "n");
      draft.Put(space, "n", found.items.empty() ? "x" : found.first()->value + "x");
    }
  };
  std::vector<std::jthread> threads(6);
  for (std::jthread& thread : threads) {
    thread = std::jthread([&] {
      for (int i = 0; i < 5; ++i) Transact(client, append, kOptions).value();
    });
  }
  threads.clear();
  for (const char* space : {"eu", "us", "asia"})
    Expect(ReadAndFormat(client, space, "n") == "n=" + std::string(30, 'x') + " ");
}

// The first endpoint drops the connection instead of delivering a response that contains the key "mute".
void LostResponseIsFetchedAgain(Client& client) {
  const Across once{{{"eu", Txn().Then(Get{"mute"})}, {"us", Txn().If(Missing("once")).Then(Put{"once"})}}};
  Expect(client.Do(once).value().succeeded);
  Expect(!client.Do(once).value().succeeded);
}

void TransactionNeedsALoginInEachSpace(Client& client) {
  const auto copy = [](Draft& draft) { draft.Put("us", "ann/copy", Format(draft.Get("eu", "ann/k"))); };
  client.Do(SignInTo{"eu", "ann", "secret"}).value();
  Expect(!client.Do(SignInTo{"us", "ann", "wrong"}).ok() && !Transact(client, copy, kOptions).ok());
  for (const char* space : {"us", "asia"}) client.Do(SignInTo{space, "ann", "secret"}).value();
  std::puts("signed in");
  std::fflush(stdout);
  std::getchar();  // The test invalidates the auth tokens in the meantime.
  Transact(client, copy, kOptions).value();
  Expect(ReadAndFormat(client, "us", "ann/copy") == "ann/copy=ann/k=1  ");
}

}  // namespace

int main(int, char** arguments) {
  const std::string what = arguments[1];
  Client client(arguments[2], {.timeout = kTimeout});
  if (what == "lost") {
    LostResponseIsFetchedAgain(client);
  } else if (what == "users") {
    TransactionNeedsALoginInEachSpace(client);
  } else {
    BodyRunsAgainIfAReadKeyIsCreatedChangedOrDeleted(client);
    BodyReadsOneSnapshotAcrossSpaces(client);
    DraftReadsItsOwnWrites(client);
    FailedTransactionWritesNothing(client);
    ThreadsLoseNoUpdate(client);
  }
}
