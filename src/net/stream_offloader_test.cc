#include "net/stream_offloader.h"

#include <gtest/gtest.h>
#include <sys/socket.h>
#include <unistd.h>

#include <array>
#include <boost/asio/io_context.hpp>
#include <functional>
#include <memory>
#include <optional>
#include <random>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "base/time_units.h"
#include "env/posix/asio_executor.h"
#include "net/tcp_stream.h"

namespace quorate::net {
namespace {

// One connection. Its server side echoes, and reads only while it has nothing left to write.
class EchoConnection final : public StreamEvents, public std::enable_shared_from_this<EchoConnection> {
 public:
  ~EchoConnection() override { ::close(client); }

  void OnReadable() override {
    std::string buffer(read_bytes, '\0');
    const IoResult result = stream->Read(buffer);
    if (result.state == IoResult::State::kClosed) {
      input_ended = true;
      return;
    }
    output.append(buffer, 0, result.bytes);
    OnWritable();
  }
  void OnWritable() override {
    const IoResult result = stream->Write(output);
    output.erase(0, result.bytes);
    written += result.bytes;
    write_failed = result.state == IoResult::State::kClosed;
    if (write_failed) return;

    if (output.empty()) {
      stream->WaitReadable(shared_from_this());
    } else {
      stream->WaitWritable(shared_from_this());
    }
  }

  std::size_t Send(std::string_view bytes) const {
    return static_cast<std::size_t>(std::max<ssize_t>(::send(client, bytes.data(), bytes.size(), MSG_DONTWAIT), 0));
  }
  // Takes what has arrived at the client. Returns true at the end of the stream.
  bool Receive() {
    std::array<char, 8192> buffer{};
    ssize_t bytes = 1;
    while (bytes > 0) {
      bytes = ::recv(client, buffer.data(), buffer.size(), MSG_DONTWAIT);
      if (bytes > 0) received.append(buffer.data(), static_cast<std::size_t>(bytes));
    }
    return bytes == 0;
  }

  std::unique_ptr<Stream> stream;
  std::size_t read_bytes = Reactor::kReadBufferBytes;
  std::string output;
  std::size_t written = 0;
  bool input_ended = false;
  bool write_failed = false;
  int client = -1;
  std::string received;
};

class StreamOffloaderTest : public testing::Test {
 protected:
  ~StreamOffloaderTest() override {
    Stop();
    for (const auto& connection : connections_) connection->stream->Close();
  }

  void Start(StreamOffloader::Policy policy) {
    const StreamOffloader::Worker worker{
        .reactor = worker_reactor_,
        .post_to_worker = [this](std::function<void()> task) { worker_.Post(std::move(task)); },
        .post_to_main = [this](std::function<void()> task, std::size_t) { main_.Post(std::move(task)); }};
    offloader_.emplace(main_reactor_, std::vector{worker}, policy);
    thread_ = std::thread([this] { worker_.Run(); });
  }
  void Stop() {
    if (!thread_.joinable()) return;
    worker_.Post([this] { worker_.Stop(); });
    thread_.join();
    offloader_.reset();
  }

  EchoConnection& Connect() {
    std::array<int, 2> pair{};
    EXPECT_EQ(::socketpair(AF_UNIX, SOCK_STREAM, 0, pair.data()), 0);
    boost::asio::generic::stream_protocol::socket socket(main_.context());
    socket.assign(boost::asio::generic::stream_protocol(AF_UNIX, 0), pair[1]);

    const auto connection = connections_.emplace_back(std::make_shared<EchoConnection>());
    connection->client = pair[0];
    connection->stream = main_reactor_.offloader->Wrap(std::make_unique<TcpStream>(main_reactor_, std::move(socket)));
    connection->stream->WaitReadable(connection);
    return *connection;
  }

  // The client's sockets wake no event loop, so this polls.
  bool RunUntil(const std::function<bool()>& condition) {
    constexpr int kPollsMax = 60'000;
    for (int poll = 0; poll < kPollsMax; ++poll) {
      if (main_.RunUntil(condition, kMillisecond)) return true;
    }
    return false;
  }
  bool AwaitEcho(EchoConnection& connection, const std::string& expected) {
    return RunUntil([&] { return connection.Receive() || connection.received == expected; });
  }
  std::size_t offloaded() const { return offloader_ ? offloader_->offloaded_streams() : 0; }

  env::AsioExecutor main_;
  env::AsioExecutor worker_;
  Reactor main_reactor_{main_.context()};
  Reactor worker_reactor_{worker_.context(), Reactor::SystemCalls::kShared};
  std::optional<StreamOffloader> offloader_;
  std::thread thread_;
  std::vector<std::shared_ptr<EchoConnection>> connections_;
};

TEST_F(StreamOffloaderTest, StreamsThatTakeTurnsStayOnTheMainThread) {
  Start(StreamOffloader::Policy::kWhenBusy);
  for (int client = 0; client < 20; ++client) {
    EchoConnection& connection = Connect();
    connection.Send("ping");
    ASSERT_TRUE(AwaitEcho(connection, "ping"));
    main_.context().poll();
  }
  EXPECT_EQ(offloaded(), 0U);
}

TEST_F(StreamOffloaderTest, BusyStreamsMoveAndLoseNoByte) {
  constexpr std::size_t kClients = 24;
  Start(StreamOffloader::Policy::kWhenBusy);
  std::mt19937 random(1);
  std::string text(600'000, '\0');
  for (char& byte : text) byte = static_cast<char>(random());
  for (std::size_t client = 0; client < kClients; ++client) Connect().read_bytes = 1'000 + 3'000 * client;

  std::vector<std::size_t> sent(kClients);
  ASSERT_TRUE(RunUntil([&] {
    std::size_t finished = 0;
    for (std::size_t client = 0; client < kClients; ++client) {
      EchoConnection& connection = *connections_[client];
      sent[client] += connection.Send(std::string_view(text).substr(sent[client], 1 + random() % 5'000));
      if (random() % 100 == 0) connection.Receive();  // The sockets are often full in between.
      if (connection.received.size() >= text.size()) ++finished;
    }
    return finished == kClients;
  }));

  EXPECT_GT(offloaded(), kClients / 2);
  for (const auto& connection : connections_) EXPECT_TRUE(connection->received == text);
}

TEST_F(StreamOffloaderTest, BytesThatCountAsWrittenSurviveACloseWithAFullSocket) {
  Start(StreamOffloader::Policy::kAlways);
  EchoConnection& connection = Connect();
  const std::string text(8 << 20, 'x');
  connection.output = text;
  connection.OnWritable();
  ASSERT_TRUE(RunUntil([&] { return connection.written > 0; }));
  EXPECT_TRUE(connection.stream->HasUndeliveredBytes());

  connection.stream->Close();
  ASSERT_TRUE(RunUntil([&] { return offloaded() == 0; }));
  EXPECT_TRUE(connection.Receive());
  EXPECT_GE(connection.received.size(), connection.written);
  EXPECT_LT(connection.received.size(), text.size());
}

TEST_F(StreamOffloaderTest, EachSideCanEndItsWritesAlone) {
  Start(StreamOffloader::Policy::kAlways);
  EchoConnection& ends_first = Connect();
  EXPECT_TRUE(ends_first.stream->EndWrites());
  EXPECT_TRUE(RunUntil([&] { return ends_first.Receive(); }));
  EXPECT_FALSE(ends_first.input_ended);

  EchoConnection& ends_last = Connect();
  ends_last.Send("last words");
  ::shutdown(ends_last.client, SHUT_WR);
  EXPECT_TRUE(RunUntil([&] { return ends_last.input_ended; }));
  EXPECT_FALSE(ends_last.Receive());
  EXPECT_EQ(ends_last.received, "last words");
}

TEST_F(StreamOffloaderTest, WriteFailsIfTheClientHasLeft) {
  Start(StreamOffloader::Policy::kAlways);
  EchoConnection& connection = Connect();
  ::shutdown(connection.client, SHUT_RDWR);
  ASSERT_TRUE(RunUntil([&] { return connection.input_ended; }));

  connection.output = "too late";
  connection.OnWritable();
  EXPECT_TRUE(RunUntil([&] { return connection.write_failed; }));
  EXPECT_EQ(connection.written, 0U);
}

TEST_F(StreamOffloaderTest, StreamsAreClosedWhenTheWorkersStop) {
  Start(StreamOffloader::Policy::kAlways);
  EchoConnection& connection = Connect();
  connection.Send("ping");
  ASSERT_TRUE(AwaitEcho(connection, "ping"));

  Stop();
  EXPECT_EQ(main_reactor_.offloader, nullptr);
  EXPECT_TRUE(connection.Receive());
  EXPECT_EQ(connection.stream->Write("more").state, IoResult::State::kClosed);
}

}  // namespace
}  // namespace quorate::net
