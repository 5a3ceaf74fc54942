// The ceiling of an HTTP/2 server on this machine: nghttp2, one epoll loop, answers from memory, nothing durable,
// nothing checked. It speaks as much of etcd's KV as `quorate bench put` and `get` need: `echo_server PORT`; `ninja
// echo_server` builds it, it is part of no other target.
#include <arpa/inet.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <nghttp2/nghttp2.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <iterator>
#include <memory>
#include <string>
#include <string_view>
#include <unordered_map>
#include <unordered_set>

#include "etcd/rpc.pb.h"
#include "net/http/nghttp2_fields.h"

namespace quorate {
namespace {

constexpr std::size_t kGrpcPrefix = 5;  // a flag and the message's length

struct Store {
  std::unordered_map<std::string, std::string> values;
  std::int64_t revision = 1;
  etcdserverpb::PutRequest put;
  etcdserverpb::PutResponse put_answer;
  etcdserverpb::RangeRequest range;
  etcdserverpb::RangeResponse range_answer;

  std::string Answer(bool is_put, std::string_view message) {
    std::string answer(kGrpcPrefix, '\0');
    if (is_put) {
      put.ParseFromArray(message.data(), static_cast<int>(message.size()));
      values[put.key()] = put.value();
      put_answer.mutable_header()->set_revision(++revision);
      put_answer.AppendToString(&answer);
    } else {
      range.ParseFromArray(message.data(), static_cast<int>(message.size()));
      range_answer.Clear();
      range_answer.mutable_header()->set_revision(revision);
      mvccpb::KeyValue* kv = range_answer.add_kvs();
      kv->set_key(range.key());
      kv->set_value(values[range.key()]);
      range_answer.AppendToString(&answer);
    }
    const std::uint32_t size = htonl(static_cast<std::uint32_t>(answer.size() - kGrpcPrefix));
    std::memcpy(answer.data() + 1, &size, sizeof size);
    return answer;
  }
};

struct Call {
  bool is_put = false;
  std::string request;
  std::string answer;
  std::size_t sent = 0;
};

class Connection {
 public:
  Connection(int fd, Store* store) : fd_(fd), store_(store) {
    nghttp2_session_callbacks* callbacks = nullptr;
    nghttp2_session_callbacks_new(&callbacks);
    nghttp2_session_callbacks_set_on_begin_headers_callback(callbacks, OnBeginHeaders);
    nghttp2_session_callbacks_set_on_header_callback(callbacks, OnHeader);
    nghttp2_session_callbacks_set_on_data_chunk_recv_callback(callbacks, OnData);
    nghttp2_session_callbacks_set_on_frame_recv_callback(callbacks, OnFrame);
    nghttp2_session_callbacks_set_on_stream_close_callback(callbacks, OnStreamClose);
    nghttp2_option* option = nullptr;
    nghttp2_option_new(&option);
    nghttp2_option_set_no_closed_streams(option, 1);
    nghttp2_session_server_new2(&session_, callbacks, this, option);
    nghttp2_option_del(option);
    nghttp2_session_callbacks_del(callbacks);
    nghttp2_submit_settings(session_, NGHTTP2_FLAG_NONE, nullptr, 0);
  }
  Connection(const Connection&) = delete;
  Connection& operator=(const Connection&) = delete;
  ~Connection() {
    nghttp2_session_del(session_);
    for (Call* call : calls_) delete call;
    ::close(fd_);
  }

  // False when the connection has ended.
  bool Serve() {
    static std::array<std::uint8_t, 64 * 1024> buffer;
    const ssize_t got = ::read(fd_, buffer.data(), buffer.size());
    if (got <= 0 || nghttp2_session_mem_recv(session_, buffer.data(), static_cast<std::size_t>(got)) < 0) return false;
    std::string out;
    const std::uint8_t* data = nullptr;
    for (ssize_t n = 0; (n = nghttp2_session_mem_send(session_, &data)) > 0;) {
      out.append(reinterpret_cast<const char*>(data), static_cast<std::size_t>(n));
    }
    return out.empty() || ::write(fd_, out.data(), out.size()) == static_cast<ssize_t>(out.size());  // it blocks
  }

 private:
  static Connection& Of(void* user) { return *static_cast<Connection*>(user); }
  static Call* CallOf(nghttp2_session* session, std::int32_t stream) {
    return static_cast<Call*>(nghttp2_session_get_stream_user_data(session, stream));
  }
  static int OnBeginHeaders(nghttp2_session* session, const nghttp2_frame* frame, void* user) {
    auto* call = new Call;
    Of(user).calls_.insert(call);
    return nghttp2_session_set_stream_user_data(session, frame->hd.stream_id, call);
  }
  static int OnHeader(nghttp2_session* session, const nghttp2_frame* frame, const std::uint8_t* name, std::size_t size,
                      const std::uint8_t* value, std::size_t value_size, std::uint8_t, void*) {
    if (std::string_view(reinterpret_cast<const char*>(name), size) != ":path") return 0;
    CallOf(session, frame->hd.stream_id)->is_put =
        std::string_view(reinterpret_cast<const char*>(value), value_size).ends_with("/Put");
    return 0;
  }
  static int OnData(nghttp2_session* session, std::uint8_t, std::int32_t stream, const std::uint8_t* data,
                    std::size_t size, void*) {
    CallOf(session, stream)->request.append(reinterpret_cast<const char*>(data), size);
    return 0;
  }
  static int OnFrame(nghttp2_session* session, const nghttp2_frame* frame, void* user) {
    if ((frame->hd.flags & NGHTTP2_FLAG_END_STREAM) == 0 || frame->hd.type != NGHTTP2_DATA) return 0;
    Call* call = CallOf(session, frame->hd.stream_id);
    if (call->request.size() < kGrpcPrefix) return NGHTTP2_ERR_CALLBACK_FAILURE;
    call->answer = Of(user).store_->Answer(call->is_put, std::string_view(call->request).substr(kGrpcPrefix));
    static const nghttp2_nv head[] = {net::ConstantField(":status", "200"),
                                      net::ConstantField("content-type", "application/grpc")};
    nghttp2_data_provider body{};
    body.source.ptr = call;
    body.read_callback = ReadAnswer;
    return nghttp2_submit_response(session, frame->hd.stream_id, head, std::size(head), &body);
  }
  static ssize_t ReadAnswer(nghttp2_session* session, std::int32_t stream, std::uint8_t* to, std::size_t room,
                            std::uint32_t* flags, nghttp2_data_source* source, void*) {
    auto* call = static_cast<Call*>(source->ptr);
    const std::size_t size = std::min(room, call->answer.size() - call->sent);
    std::memcpy(to, call->answer.data() + call->sent, size);
    call->sent += size;
    if (call->sent < call->answer.size()) return static_cast<ssize_t>(size);
    *flags |= NGHTTP2_DATA_FLAG_EOF | NGHTTP2_DATA_FLAG_NO_END_STREAM;
    static const nghttp2_nv tail[] = {net::ConstantField("grpc-status", "0")};
    nghttp2_submit_trailer(session, stream, tail, std::size(tail));
    return static_cast<ssize_t>(size);
  }
  static int OnStreamClose(nghttp2_session* session, std::int32_t stream, std::uint32_t, void* user) {
    Call* call = CallOf(session, stream);
    Of(user).calls_.erase(call);
    delete call;
    return 0;
  }

  const int fd_;
  Store* const store_;
  nghttp2_session* session_ = nullptr;
  std::unordered_set<Call*> calls_;
};

int Listen(std::uint16_t port) {
  const int listener = ::socket(AF_INET, SOCK_STREAM, 0);
  const int one = 1;
  ::setsockopt(listener, SOL_SOCKET, SO_REUSEADDR, &one, sizeof one);
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_port = htons(port);
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  if (::bind(listener, reinterpret_cast<const sockaddr*>(&address), sizeof address) != 0 ||
      ::listen(listener, SOMAXCONN) != 0) {
    std::perror("echo_server");
    std::exit(2);
  }
  return listener;
}

void Watch(int epoll, int fd) {
  epoll_event event{};
  event.events = EPOLLIN;
  event.data.fd = fd;
  ::epoll_ctl(epoll, EPOLL_CTL_ADD, fd, &event);
}

[[noreturn]] void Run(std::uint16_t port) {
  const int listener = Listen(port);
  const int epoll = ::epoll_create1(0);
  Watch(epoll, listener);
  Store store;
  std::unordered_map<int, std::unique_ptr<Connection>> connections;
  while (true) {
    std::array<epoll_event, 256> events;
    const int ready = ::epoll_wait(epoll, events.data(), static_cast<int>(events.size()), -1);
    for (int i = 0; i < ready; ++i) {
      const int fd = events[static_cast<std::size_t>(i)].data.fd;
      if (fd != listener) {
        if (!connections.at(fd)->Serve()) connections.erase(fd);
        continue;
      }
      const int client = ::accept(listener, nullptr, nullptr);
      if (client < 0) continue;
      const int one = 1;
      ::setsockopt(client, IPPROTO_TCP, TCP_NODELAY, &one, sizeof one);
      connections.emplace(client, std::make_unique<Connection>(client, &store));
      Watch(epoll, client);
    }
  }
}

}  // namespace
}  // namespace quorate

int main(int argc, char** argv) {
  if (argc != 2) {
    std::fputs("echo_server PORT\n", stderr);
    return 2;
  }
  quorate::Run(static_cast<std::uint16_t>(std::atoi(argv[1])));
}
