// A ZooKeeper load generator that uses less CPU than the server. It has one thread, encodes each request once, and
// makes one read and one write each time a connection is ready. Each connection has its own session and znode. Values
// are 100 bytes long.
//
//   zookeeper_load setData|getData|create|overwrite=N CONNECTIONS IN-FLIGHT WARMUP-SECONDS SECONDS IP:PORT...
//
// `overwrite` instead sets random ones of N existing znodes, /0/0 to /0/999, /1/1000 and so on. Its values have 256
// bytes, of which a third is random.
//
// Prints an empty line when the measurement starts, and the number of replies when it ends. Exits with 1 on any error
// or out-of-order reply. zookeeper.py builds and runs it.
#include <arpa/inet.h>
#include <netinet/tcp.h>
#include <sys/epoll.h>
#include <unistd.h>

#include <array>
#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <random>
#include <string>
#include <string_view>
#include <vector>

namespace {

constexpr int kCreate = 1, kGetData = 4, kSetData = 5, kCloseSession = -11;
constexpr int kPersistent = 0, kSequence = 2, kAllRights = 31, kAnyVersion = -1;
constexpr int kTimeoutMs = 40'000;

void Require(bool condition, const char* message) {
  if (condition) return;
  std::fprintf(stderr, "zookeeper_load: %s\n", message);
  std::exit(1);
}

std::string Int(std::uint32_t value) {
  value = htonl(value);
  return {reinterpret_cast<const char*>(&value), sizeof value};
}

std::uint32_t IntAt(std::string_view bytes, std::size_t offset) {
  std::uint32_t value = 0;
  std::memcpy(&value, bytes.data() + offset, sizeof value);
  return ntohl(value);
}

std::string LengthPrefixed(const std::string& bytes) {
  return Int(bytes.size()) + bytes;
}

std::string RandomValue() {
  std::string bytes(100, '\0');
  for (char& byte : bytes) byte = static_cast<char>(std::rand());
  return LengthPrefixed(bytes);
}

std::string EncodeCreate(const std::string& path, int flags) {
  return Int(kCreate) + LengthPrefixed(path) + RandomValue() + Int(1) + Int(kAllRights) + LengthPrefixed("world") +
         LengthPrefixed("anyone") + Int(flags);
}

std::string EncodeRequest(std::string_view operation, const std::string& path) {
  if (operation == "setData") return Int(kSetData) + LengthPrefixed(path) + RandomValue() + Int(kAnyVersion);
  if (operation == "getData") return Int(kGetData) + LengthPrefixed(path) + '\0';
  Require(operation == "create", "no such operation");
  return EncodeCreate(path + "/n", kSequence);
}

std::string EncodeOverwrite(std::uint64_t znodes) {
  constexpr std::size_t kValueBytes = 256;
  static std::mt19937_64 random(getpid());
  std::string value(kValueBytes, '.');
  for (std::size_t at = 0; at < kValueBytes / 3; at += sizeof(std::uint64_t)) {
    const std::uint64_t noise = random();
    std::memcpy(&value[at], &noise, sizeof noise);
  }

  const std::uint64_t znode = random() % znodes;
  const std::string path = "/" + std::to_string(znode / 1000) + "/" + std::to_string(znode);
  return Int(kSetData) + LengthPrefixed(path) + LengthPrefixed(value) + Int(kAnyVersion);
}

// A blocking socket is enough: it is read only when epoll reports data, and the in-flight requests fit in its buffer.
struct Client {
  int socket = ::socket(AF_INET, SOCK_STREAM, 0);
  std::string request;
  std::uint64_t overwritten_znodes = 0;  // If this is not zero, each request is another one.
  std::string input;
  std::string output;
  std::uint32_t sent = 0;
  std::uint32_t answered = 0;

  void Connect(const std::string& host) {
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_addr.s_addr = inet_addr(host.substr(0, host.find(':')).c_str());
    address.sin_port = htons(std::stoi(host.substr(host.find(':') + 1)));
    Require(connect(socket, reinterpret_cast<sockaddr*>(&address), sizeof address) == 0, "cannot connect");
    const int on = 1;
    const timeval timeout{kTimeoutMs / 1000, 0};
    setsockopt(socket, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
    setsockopt(socket, SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof timeout);
    const std::string zeros(8, '\0');
    output = LengthPrefixed(Int(0) + zeros + Int(kTimeoutMs) + zeros + LengthPrefixed(zeros + zeros));
    Flush();
    std::array<char, 40> connect_response{};
    Require(recv(socket, connect_response.data(), connect_response.size(), MSG_WAITALL) == std::ssize(connect_response),
            "no session");
  }

  void Flush() {
    Require(send(socket, output.data(), output.size(), MSG_NOSIGNAL) == std::ssize(output), "cannot send");
    output.clear();
  }

  void Append(const std::string& body) { output.append(Int(4 + body.size())).append(Int(++sent)).append(body); }

  void SendRequests(int count) {
    for (int i = 0; i < count; ++i) {
      if (overwritten_znodes != 0) request = EncodeOverwrite(overwritten_znodes);
      Append(request);
    }
    Flush();
  }

  int ReadReplies() {
    static std::array<char, 1 << 16> buffer;
    const ssize_t length = read(socket, buffer.data(), buffer.size());
    Require(length > 0, "a connection is lost");
    std::string_view rest = input.append(buffer.data(), length);
    int replies = 0;
    for (; rest.size() >= 20 && rest.size() - 4 >= IntAt(rest, 0); rest.remove_prefix(4 + IntAt(rest, 0)), ++replies) {
      Require(IntAt(rest, 4) == ++answered, "a reply is out of turn");
      Require(IntAt(rest, 16) == 0, "a request failed");
    }
    input.erase(0, input.size() - rest.size());
    return replies;
  }

  void Call(const std::string& body) {
    while (answered < sent) ReadReplies();
    Append(body);
    Flush();
    while (answered < sent) ReadReplies();
  }
};

long Run(int epoll, double seconds) {
  const auto end = std::chrono::steady_clock::now() + std::chrono::duration<double>(seconds);
  std::array<epoll_event, 256> events{};
  long total = 0;
  while (std::chrono::steady_clock::now() < end) {
    const int ready = epoll_wait(epoll, events.data(), events.size(), 1);
    for (int i = 0; i < ready; ++i) {
      Client& client = *static_cast<Client*>(events[i].data.ptr);
      const int replies = client.ReadReplies();
      client.SendRequests(replies);
      total += replies;
    }
  }
  return total;
}

}  // namespace

int main(int argc, char** argv) {
  if (argc < 7) return 2;
  std::vector<Client> clients(std::stoi(argv[2]));
  const int epoll = epoll_create1(0);
  for (std::size_t i = 0; i < clients.size(); ++i) {
    Client& client = clients[i];
    const std::string path = "/" + std::to_string(getpid()) + "-" + std::to_string(i);
    if (const std::string operation = argv[1]; operation.starts_with("overwrite=")) {
      client.overwritten_znodes = std::stoull(operation.substr(operation.find('=') + 1));
    } else {
      client.request = EncodeRequest(operation, path);
    }
    client.Connect(argv[6 + i % (argc - 6)]);
    client.Call(EncodeCreate(path, kPersistent));
    epoll_event event{EPOLLIN, {&client}};
    Require(epoll_ctl(epoll, EPOLL_CTL_ADD, client.socket, &event) == 0, "no epoll");
  }
  for (Client& client : clients) client.SendRequests(std::stoi(argv[3]));
  Run(epoll, std::stod(argv[4]));
  std::setvbuf(stdout, nullptr, _IOLBF, 0);
  std::puts("");
  std::printf("%ld\n", Run(epoll, std::stod(argv[5])));
  for (Client& client : clients) client.Call(Int(kCloseSession));
}
