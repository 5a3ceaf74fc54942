// Checks that a CuratorCache follows every change while its client sets and removes other watches on the cache's root.
// Needs ZooKeeper 3.9's client and `java -ea`. If an event is lost, the program waits until its caller gives up.
import static org.apache.zookeeper.ZooDefs.Ids.OPEN_ACL_UNSAFE;

import java.util.List;
import java.util.concurrent.LinkedBlockingQueue;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.recipes.cache.CuratorCache;
import org.apache.curator.retry.RetryForever;
import org.apache.zookeeper.*;

public class CacheCheck {
  static void changeAndAwait(ZooKeeper zk, CuratorCache cache, String value) throws Exception {
    for (String path : List.of("/app", "/app/child")) {
      var stat = zk.setData(path, value.getBytes(), -1);
      while (!cache.get(path).map(cached -> cached.getStat().equals(stat)).orElse(false)) Thread.sleep(10);
    }
  }

  public static void main(String[] arguments) throws Exception {
    try (var client = CuratorFrameworkFactory.newClient(arguments[0], new RetryForever(100))) {
      client.start();
      client.blockUntilConnected();
      client.create().creatingParentsIfNeeded().forPath("/app/child");
      ZooKeeper zk = client.getZookeeperClient().getZooKeeper();
      var cache = CuratorCache.build(client, "/app");
      cache.start();
      changeAndAwait(zk, cache, "alone");

      var events = new LinkedBlockingQueue<WatchedEvent>();
      zk.exists("/app", events::add);
      changeAndAwait(zk, cache, "beside a one-time watch");
      assert events.take().getZxid() == zk.exists("/app", false).getMzxid();
      changeAndAwait(zk, cache, "after it has fired");

      zk.getChildren("/app", event -> {});
      zk.getData("/app", event -> {}, null);
      zk.addWatch("/app", event -> {}, AddWatchMode.PERSISTENT);
      for (var type : List.of(Watcher.WatcherType.Data, Watcher.WatcherType.Children, Watcher.WatcherType.Persistent)) {
        zk.removeAllWatches("/app", type, false);
        changeAndAwait(zk, cache, "without " + type);
      }

      var options = CreateOptions.newBuilder(OPEN_ACL_UNSAFE, CreateMode.PERSISTENT).build();
      var created = (OpResult.CreateResult) zk.multi(List.of(Op.create("/app/new", null, options))).get(0);
      assert created.getStat().equals(zk.exists("/app/new", false));
      cache.close();
    }
  }
}
