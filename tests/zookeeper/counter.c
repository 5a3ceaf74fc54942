// ZooKeeper's C client for clients_test.py: `counter HOSTS` tries the library's calls, then counts /count up until its
// watch says that /done is there. No answered write may be lost meanwhile, nor its session, login or watch.
#define THREADED
#include <assert.h>
#include <stdatomic.h>
#include <string.h>
#include <unistd.h>
#include <zookeeper/zookeeper.h>

static zhandle_t* zk;
static atomic_int done, changes;

static void OnEvent(zhandle_t* handle, int type, int state, const char* path, void* context) {
  assert(state != ZOO_EXPIRED_SESSION_STATE);
  if (type == ZOO_CREATED_EVENT && strcmp(path, "/done") == 0) done = 1;
  if (type == ZOO_CHANGED_EVENT || type == ZOO_CHILD_EVENT) ++changes;
}

static int Lost(int result) {
  assert(result == ZOK || result == ZCONNECTIONLOSS || result == ZOPERATIONTIMEOUT);
  return result != ZOK;
}

static void TryCalls(void) {
  char text[64];
  int length = sizeof text;
  struct Stat stat;
  struct String_vector names;
  struct ACL_vector acl;
  assert(zoo_create2(zk, "/a", NULL, -1, &ZOO_CREATOR_ALL_ACL, 0, NULL, 0, &stat) == ZOK);
  assert(zoo_get(zk, "/a", 1, text, &length, &stat) == ZOK && length == -1);
  assert(zoo_get_acl(zk, "/a", &acl, &stat) == ZOK && acl.count == 1 && strcmp(acl.data->id.scheme, "digest") == 0);
  assert(zoo_get_children2(zk, "/a", 1, &names, &stat) == ZOK && names.count == 0);

  zoo_op_t operations[3];
  zoo_op_result_t results[3];
  zoo_create_op_init(&operations[0], "/a/n", "x", 1, &ZOO_OPEN_ACL_UNSAFE, ZOO_SEQUENCE, text, sizeof text);
  zoo_check_op_init(&operations[1], "/a", 0);
  zoo_set_op_init(&operations[2], "/a", "y", 1, -1, &stat);
  assert(zoo_multi(zk, 3, operations, results) == ZOK && strcmp(text, "/a/n0000000000") == 0 && stat.version == 1);
  assert(zoo_multi(zk, 3, operations, results) == ZBADVERSION && results[2].err == ZRUNTIMEINCONSISTENCY);
  assert(zoo_delete(zk, "/a", -1) == ZNOTEMPTY);
  while (changes < 2) usleep(1000);
}

int main(int count, char** arguments) {
  zoo_set_debug_level(0);
  zk = zookeeper_init(arguments[1], OnEvent, 60000, NULL, NULL, 0);
  struct Stat stat;
  while (Lost(zoo_exists(zk, "/", 0, &stat))) usleep(1000);
  assert(zoo_add_auth(zk, "digest", "ann:1", 5, NULL, NULL) == ZOK);
  TryCalls();
  assert(zoo_create(zk, "/mine", "", 0, &ZOO_CREATOR_ALL_ACL, ZOO_EPHEMERAL, NULL, 0) == ZOK);
  assert(zoo_exists(zk, "/done", 1, &stat) == ZNONODE);
  for (int version = 0, sent = 1; !done; ++sent, usleep(10000)) {
    if (Lost(zoo_set2(zk, "/count", "", 0, -1, &stat))) continue;
    assert(version < stat.version && stat.version <= version + sent);
    version = stat.version;
    sent = 0;
  }
  while (Lost(zoo_set2(zk, "/mine", "", 0, -1, &stat))) usleep(1000);
  assert(stat.ephemeralOwner == zoo_client_id(zk)->client_id);
  zookeeper_close(zk);
}
