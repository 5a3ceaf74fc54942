#include "server/ports/admin_socket.h"

#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include <utility>

#include "base/log.h"
#include "coord/auth/types.h"
#include "env/posix/host_port.h"
#include "net/acceptor.h"
#include "net/tcp_stream.h"

namespace quorate::server {
namespace {

// Presents the owner's connection as one that has the administrator's certificate.
class OwnerStream final : public net::Stream {
 public:
  OwnerStream(net::Reactor& reactor, net::Acceptor::Protocol::socket socket) : below_(reactor, std::move(socket)) {}

  net::IoResult Read(std::span<char> into) override { return below_.Read(into); }
  net::IoResult Write(std::string_view from) override { return below_.Write(from); }
  void WaitReadable(std::shared_ptr<net::StreamEvents> events) override { below_.WaitReadable(std::move(events)); }
  void WaitWritable(std::shared_ptr<net::StreamEvents> events) override { below_.WaitWritable(std::move(events)); }
  void Close() override { below_.Close(); }
  bool EndWrites() override { return below_.EndWrites(); }
  std::string peer() const override { return below_.peer(); }
  std::string certificate_name() const override { return std::string(coord::kRootName); }

 private:
  net::TcpStream below_;
};

bool IsOwnerOrRoot(int socket) {
  ucred caller{};
  socklen_t size = sizeof caller;
  return ::getsockopt(socket, SOL_SOCKET, SO_PEERCRED, &caller, &size) == 0 &&
         (caller.uid == ::geteuid() || caller.uid == 0);
}

// With these options, the certificate of `root` administers every space (coord/auth/certificate_scope.h).
frontend::etcd::Wiring AdministratorWiring(frontend::etcd::Wiring wiring) {
  wiring.options.auth.certificate_names = true;
  wiring.options.auth.required = true;
  return wiring;
}

net::ServerLimits AdminSocketLimits(const AdminSocket::Dependencies& deps) {
  net::ServerLimits limits = deps.limits;
  limits.max_connections = deps.connections_max;
  limits.http_filter = nullptr;  // The filter protects against browsers and callers without credentials.
  return limits;
}

}  // namespace

AdminSocket::AdminSocket(const std::string& data_dir, const Dependencies& deps)
    : data_dir_(data_dir),
      path_(data_dir, deps.kind),
      reactor_(deps.reactor),
      wiring_(AdministratorWiring(deps.wiring)),
      frontend_(wiring_.backend, wiring_.executor, wiring_.random, wiring_.options),
      router_(frontend_, wiring_, deps.registry, nullptr, 0),
      listener_(reactor_, AdminSocketLimits(deps), deps.serves_grpc ? &router_ : nullptr, &deps.pages),
      acceptor_(std::make_shared<net::Acceptor>(reactor_.context(), [this](net::Acceptor::Protocol::socket socket) {
        if (IsOwnerOrRoot(socket.native_handle()))
          listener_.Serve(std::make_unique<OwnerStream>(reactor_, std::move(socket)));
      })) {}

AdminSocket::~AdminSocket() {
  Close();
}

void AdminSocket::Open() {
  if (const Status opened = OpenAt(path_.path()); !opened.ok())
    LogWarn("commands cannot reach this member with --data-dir " + data_dir_ + ": " + opened.message());
}

Status AdminSocket::OpenAt(const std::string& path) {
  const std::string file =
      env::SocketPathOf(std::string(env::kSocketFileScheme) + path);  // No file, if it is abstract.
  ::unlink(file.c_str());  // A tool that copied the directory may have turned the socket into a plain file.
  RETURN_IF_ERROR(acceptor_->Bind(std::string(env::kSocketFileScheme) + path, 0).status());
  ::chmod(file.c_str(), S_IRUSR | S_IWUSR);
  acceptor_->Accept();
  return Status::Ok();
}

void AdminSocket::Close() {
  acceptor_->Close();
  listener_.Close();
}

}  // namespace quorate::server
