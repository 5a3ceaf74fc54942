// The ZooKeeper equivalent of `quorate bench locks`. It uses the lock recipe from ZooKeeper's manual: create a
// sequential ephemeral znode, list its siblings, watch the predecessor, and list again. Like that command, it uses one
// thread, and one connection per client.
//
//   zookeeper_locks CLIENTS LOCKS WARMUP-SECONDS SECONDS HOST:PORT...
//
// Prints an empty line when the measurement starts, and the number of acquisitions when it ends. locks.py builds and
// runs it.
#include <poll.h>
#include <unistd.h>
#include <zookeeper/zookeeper.h>

#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <string>
#include <vector>

namespace {

// Unique per run, because a failed run leaves its locks held.
const std::string prefix = "/" + std::to_string(getpid()) + "-";
int locks = 0;
int created_locks = 0;
long grants = 0;
bool stopping = false;
std::size_t idle_clients = 0;

struct Client {
  zhandle_t* handle = nullptr;
  std::string lock;
  std::string node;
};

void RequireOk(int result, int allowed_error = ZOK) {
  if (result == ZOK || result == allowed_error) return;
  std::fprintf(stderr, "zookeeper_locks: %s\n", zerror(result));
  std::exit(1);
}

Client& ClientFromContext(const void* context) {
  return *static_cast<Client*>(const_cast<void*>(context));
}

void AcquireLock(Client& client);
void ListWaiters(Client& client);

void OnListed(int result, const String_vector* nodes, const void* context) {
  RequireOk(result);
  Client& client = ClientFromContext(context);
  std::string predecessor;
  for (int i = 0; i < nodes->count; ++i) {
    if (nodes->data[i] < client.node && nodes->data[i] > predecessor) predecessor = nodes->data[i];
  }
  if (predecessor.empty()) {
    ++grants;
    const auto on_released = [](int delete_result, const void* callback_context) {
      RequireOk(delete_result);
      AcquireLock(ClientFromContext(callback_context));
    };
    return RequireOk(zoo_adelete(client.handle, (client.lock + client.node).c_str(), -1, on_released, &client));
  }
  const auto on_deleted = [](zhandle_t*, int event, int, const char*, void* callback_context) {
    if (event == ZOO_DELETED_EVENT) ListWaiters(ClientFromContext(callback_context));
  };
  const auto on_watch_set = [](int get_result, const char*, int, const Stat*, const void* callback_context) {
    RequireOk(get_result, ZNONODE);
    if (get_result == ZNONODE) ListWaiters(ClientFromContext(callback_context));
  };
  RequireOk(zoo_awget(client.handle, (client.lock + predecessor).c_str(), on_deleted, &client, on_watch_set, &client));
}

void ListWaiters(Client& client) {
  RequireOk(
      zoo_aget_children(client.handle, client.lock.substr(0, client.lock.size() - 1).c_str(), 0, OnListed, &client));
}

void Create(Client& client, const std::string& path, int flags, string_completion_t then) {
  RequireOk(zoo_acreate(client.handle, path.c_str(), "", 0, &ZOO_OPEN_ACL_UNSAFE, flags, then, &client));
}

void AcquireLock(Client& client) {
  if (stopping) {
    ++idle_clients;
    return;
  }
  client.lock = prefix + std::to_string(std::rand() % locks) + "/";
  Create(client, client.lock + "n", ZOO_EPHEMERAL | ZOO_SEQUENCE,
         [](int result, const char* path, const void* callback_context) {
           RequireOk(result);
           ClientFromContext(callback_context).node = path + ClientFromContext(callback_context).lock.size();
           ListWaiters(ClientFromContext(callback_context));
         });
}

void Run(std::vector<Client>& clients, double seconds) {
  const auto end = std::chrono::steady_clock::now() + std::chrono::duration<double>(seconds);
  std::vector<pollfd> sockets(clients.size(), {-1, 0, 0});
  bool quiet = true;  // After an idle poll, service every client so that it can connect or ping.
  while (std::chrono::steady_clock::now() < end) {
    for (std::size_t i = 0; i < clients.size(); ++i) {
      pollfd& socket = sockets[i];
      if (!quiet && socket.revents == 0) continue;
      const int ready =
          (socket.revents & ~POLLOUT ? ZOOKEEPER_READ : 0) | (socket.revents & POLLOUT ? ZOOKEEPER_WRITE : 0);
      if (ready != 0) RequireOk(zookeeper_process(clients[i].handle, ready), ZNOTHING);
      int interest = 0;
      timeval unused{};
      RequireOk(zookeeper_interest(clients[i].handle, &socket.fd, &interest, &unused));
      socket.events = interest & ZOOKEEPER_WRITE ? POLLIN | POLLOUT : POLLIN;
    }
    quiet = poll(sockets.data(), sockets.size(), 10) == 0;
  }
}

}  // namespace

int main(int argc, char** argv) {
  if (argc < 6) return 2;
  zoo_set_debug_level(ZOO_LOG_LEVEL_ERROR);
  std::vector<Client> clients(std::stoi(argv[1]));
  locks = std::stoi(argv[2]);
  for (std::size_t i = 0; i < clients.size(); ++i) {
    clients[i].handle = zookeeper_init(argv[5 + i % (argc - 5)], nullptr, 6'000, nullptr, nullptr, 0);
  }
  for (const Client& client : clients) {
    while (zoo_state(client.handle) != ZOO_CONNECTED_STATE) Run(clients, 0.01);
  }
  for (int i = 0; i < locks; ++i) {
    Create(clients[0], prefix + std::to_string(i), 0, [](int result, const char*, const void*) {
      RequireOk(result, ZNODEEXISTS);
      ++created_locks;
    });
  }
  while (created_locks < locks) Run(clients, 0.01);
  for (Client& client : clients) AcquireLock(client);
  Run(clients, std::stod(argv[3]));
  std::setvbuf(stdout, nullptr, _IOLBF, 0);
  std::puts("");
  grants = 0;
  Run(clients, std::stod(argv[4]));
  std::printf("%ld\n", grants);
  stopping = true;  // Drain the lock queues for the next run.
  while (idle_clients < clients.size()) Run(clients, 0.01);
  for (Client& client : clients) zookeeper_close(client.handle);
}
