// TestPort runs a Service on the real state machine, with a fake group that applies proposals at once. TestClient is
// one connection to it. Both are for tests and the fuzz target, and are not thread-safe.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>

#include "coord/znode/tree.h"
#include "frontend/zookeeper/service.h"
#include "host/member_testing.h"
#include "requests/gate_testing.h"

namespace quorate::frontend::zookeeper {

struct TestPort : host::TestMember, private env::Random {
  explicit TestPort(Options options = {}, Hooks port_hooks = {}, std::shared_ptr<RequestCounters> requests = nullptr)
      : service(std::move(options), std::move(port_hooks),
                {backend, machine->znodes(), executor, clock, *this, std::move(requests), &accounting.gate}) {}
  std::uint64_t Next() override { return ++random_counter << 9; }
  // Applies a command at once, as if another member had proposed it.
  void Apply(coord::CommandBody body) { group.ApplyCommand(coord::EncodeCommand({{}, std::move(body)})); }
  coord::ZnodeStat StatOf(std::string_view path) const {
    const coord::ZnodeTree& tree = machine->znodes().tree();
    return tree.StatOf(path, tree.Find(path).value_or(coord::Znode()));
  }

  std::uint64_t random_counter = 0;
  quorate::requests::TestGate accounting{clock};
  Service service;
};

// Builds a frame whose content `write(out)` produces.
template <class Write>
std::string Frame(Write write) {
  std::string frame;
  JuteWriter out(&frame);
  const std::size_t length = out.ReserveInt();
  write(out);
  out.PatchLength(length);
  return frame;
}
inline std::string ConnectFrame() {
  return Frame([](JuteWriter& out) { out.Int(0).Long(0).Int(6'000).Long(0).Buffer("").Bool(false); });
}
inline std::string CreateFrame(std::string_view path, std::string_view data = {}, std::int32_t flags = 0) {
  return Frame([&](JuteWriter& out) { out.Int(1).Int(Op::kCreate).Buffer(path).Buffer(data).Acl({}).Int(flags); });
}
inline std::string DeleteFrame(std::string_view path) {
  return Frame([&](JuteWriter& out) { out.Int(1).Int(Op::kDelete).Buffer(path).Int(-1); });
}
inline std::string ReadFrame(Op op, std::string_view path, bool watch = false) {
  return Frame([&](JuteWriter& out) { out.Int(1).Int(op).Buffer(path).Bool(watch); });
}

// Encodes each field according to its C++ type. A string becomes a buffer, which has the same form as a frame.
template <class... Fields>
std::string JuteBytes(const Fields&... fields) {
  std::string bytes;
  JuteWriter out(&bytes);
  const auto write = [&out]<class Field>(const Field& field) {
    if constexpr (std::is_same_v<Field, bool>) {
      out.Bool(field);
    } else if constexpr (std::is_same_v<Field, std::int64_t>) {
      out.Long(field);
    } else if constexpr (std::is_same_v<Field, coord::Acl>) {
      out.Acl(field);
    } else if constexpr (std::is_same_v<Field, coord::ZnodeStat>) {
      out.Stat(field);
    } else if constexpr (std::is_convertible_v<Field, std::string_view>) {
      out.Buffer(std::string_view(field));
    } else {
      out.Int(field);
    }
  };
  (write(fields), ...);
  return bytes;
}
template <class... Fields>
std::string RequestFrame(Op op, const Fields&... fields) {
  return JuteBytes(JuteBytes(1, op, fields...));
}
// Encodes one operation of a multi, or its successful result.
template <class... Fields>
std::string MultiPart(Op op, const Fields&... fields) {
  return JuteBytes(op, false, 0, fields...);
}
inline std::string MultiBody(const std::string& parts) {
  return parts + JuteBytes(-1, true, -1);
}
// Returns the fields of a connect request that precede the read-only flag.
inline std::string HandshakeFields(std::int32_t timeout_ms, std::int64_t session = 0, std::string_view password = "",
                                   Revision last_zxid = 0) {
  return JuteBytes(0, last_zxid, timeout_ms, session, password);
}

// Summarizes response frames by their codes, for example "0 event -101 ".
inline std::string ResponseCodes(std::string_view responses) {
  std::string codes;
  for (JuteReader frames(responses); !frames.rest().empty();) {
    JuteReader in(frames.String());
    const std::int32_t xid = in.Int();
    in.Long();
    codes += xid == kEventXid ? "event " : std::to_string(in.Int()) + " ";
  }
  return codes;
}

inline std::string Repeat(int count, const std::string& text) {
  std::string repeated;
  while (count-- > 0) repeated += text;
  return repeated;
}

struct TestClient {
  explicit TestClient(TestPort& test_port, std::string_view connect_frame = ConnectFrame())
      : port(test_port), connection(port.service.Accept("10.0.0.1:4711", [flag = woken] { *flag = true; })) {
    Exchange(connect_frame);
  }

  // Sends `bytes`, and returns all the output that results.
  std::string Exchange(std::string_view bytes) {
    std::string responses;
    for (connection->Receive(bytes);; connection->ProcessPendingInput()) {
      port.executor.RunDue();
      if (connection->output().empty()) return responses;
      responses += connection->output();
      connection->OnSent(connection->output().size());
    }
  }
  // Returns true if the connection has woken its owner since the last call.
  bool TakeWake() const { return std::exchange(*woken, false); }

  TestPort& port;
  const std::shared_ptr<bool> woken = std::make_shared<bool>();  // The connection may outlive the client.
  const std::shared_ptr<Connection> connection;
};

}  // namespace quorate::frontend::zookeeper
