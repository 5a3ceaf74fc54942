#include "net/resolver.h"

#include <netdb.h>

#include <deque>
#include <mutex>
#include <system_error>
#include <thread>
#include <utility>

namespace quorate::net {

// The system resolves localhost without a name server. An IPv6 address may end in a scope, such as %eth0.
bool NeedsLookup(const std::string& host) {
  return host != "localhost" && host != "*" && !IpAddress::Parse(host.substr(0, host.find('%')));
}

env::ListenHost ToListenHost(const std::string& name, const std::vector<IpAddress>& addresses) {
  env::ListenHost host(name);
  for (const IpAddress& address : addresses) host.addresses.push_back(address.ToString());
  return host;
}

struct Resolver::SharedState {
  static constexpr int kThreadsMax = 16;

  struct Request {
    std::string host;
    std::weak_ptr<Done> done;
  };

  static Result<Addresses> ResolveBlocking(const std::string& host) {
    addrinfo hints{}, *found = nullptr;
    hints.ai_socktype = SOCK_STREAM;
    if (const int error = ::getaddrinfo(host.c_str(), nullptr, &hints, &found)) {
      return Status::NotFound(std::string("the name does not resolve: ") + ::gai_strerror(error));
    }
    Addresses addresses;
    for (const addrinfo* info = found; info != nullptr; info = info->ai_next)
      addresses.push_back(IpAddress::FromSockaddr(*info->ai_addr));
    ::freeaddrinfo(found);
    return addresses;
  }

  void RunLoop() {
    std::unique_lock lock(mutex);
    while (!requests.empty()) {
      const Request request = std::move(requests.front());
      requests.pop_front();
      if (request.done.expired()) continue;
      lock.unlock();
      const Result<Addresses> addresses = ResolveBlocking(request.host);
      lock.lock();
      PostResult(request.done, addresses);
    }
    --threads;
  }

  void PostResult(const std::weak_ptr<Done>& done, const Result<Addresses>& addresses) const {
    if (executor == nullptr) return;
    executor->Post([done, addresses] {
      if (const auto callback = done.lock()) (*callback)(addresses);
    });
  }

  std::mutex mutex;                   // Guards the fields below.
  env::Executor* executor = nullptr;  // Null once the Resolver is destroyed.
  std::deque<Request> requests;
  int threads = 0;
};

Resolver::Resolver(env::Executor& executor) : shared_(std::make_shared<SharedState>()) {
  shared_->executor = &executor;
}

Resolver::~Resolver() {
  const std::lock_guard lock(shared_->mutex);
  shared_->executor = nullptr;
}

std::shared_ptr<Resolver::Done> Resolver::Resolve(const std::string& host, Done done) {
  auto callback = std::make_shared<Done>(std::move(done));
  const std::lock_guard lock(shared_->mutex);
  if (const auto address = IpAddress::Parse(host)) {
    shared_->PostResult(callback, Addresses{*address});
    return callback;
  }
  try {
    if (shared_->threads < SharedState::kThreadsMax) {
      std::thread(&SharedState::RunLoop, shared_).detach();
      ++shared_->threads;
    }
    shared_->requests.push_back({host, callback});
  } catch (const std::system_error& error) {
    shared_->PostResult(callback,
                        Status::ResourceExhausted(std::string("no thread to resolve the name: ") + error.what()));
  }
  return callback;
}

}  // namespace quorate::net
