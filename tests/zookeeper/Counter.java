// counter.c for ZooKeeper's Java client, with the calls that only this client has. Needs `java -ea`.
import static org.apache.zookeeper.ZooDefs.Ids.CREATOR_ALL_ACL;
import static org.apache.zookeeper.ZooDefs.Ids.OPEN_ACL_UNSAFE;

import java.util.List;
import java.util.concurrent.LinkedBlockingQueue;
import org.apache.zookeeper.*;
import org.apache.zookeeper.data.Stat;

public class Counter {
  static final LinkedBlockingQueue<String> events = new LinkedBlockingQueue<>();

  static void tryCalls(ZooKeeper zk) throws Exception {
    zk.addWatch("/a", AddWatchMode.PERSISTENT_RECURSIVE);
    zk.multi(List.of(Op.create("/a", null, OPEN_ACL_UNSAFE, CreateMode.CONTAINER),
                     Op.create("/a/b", null, OPEN_ACL_UNSAFE, CreateMode.PERSISTENT_WITH_TTL, 3_600_000)));
    assert events.take().equals("NodeCreated /a") && events.take().equals("NodeCreated /a/b");
    var results = zk.multi(List.of(Op.getChildren("/a"), Op.getData("/none")));
    assert results.equals(List.of(new OpResult.GetChildrenResult(List.of("b")), new OpResult.ErrorResult(-101)));
    assert zk.getAllChildrenNumber("/a") == 1;
    assert zk.whoAmI().stream().anyMatch(identity -> identity.getUser().equals("ann"));
    zk.exists("/none", true);
    zk.removeAllWatches("/none", Watcher.WatcherType.Data, false);
    assert events.take().equals("DataWatchRemoved /none");
  }

  public static void main(String[] arguments) throws Exception {
    Watcher watcher = event -> {
      if (event.getPath() != null) events.add(event.getType() + " " + event.getPath());
    };
    try (var zk = new ZooKeeper(arguments[0], 60_000, watcher)) {
      zk.addAuthInfo("digest", "ann:1".getBytes());
      tryCalls(zk);
      zk.create("/mine", null, CREATOR_ALL_ACL, CreateMode.EPHEMERAL);
      zk.exists("/done", true);
      for (int version = 0, sent = 1; events.isEmpty(); ++sent, Thread.sleep(10)) {
        try {
          Stat stat = zk.setData("/count", null, -1);
          assert version < stat.getVersion() && stat.getVersion() <= version + sent;
          version = stat.getVersion();
          sent = 0;
        } catch (KeeperException.ConnectionLossException lost) {
          // The write may count or not.
        }
      }
      zk.delete("/a/b", 0);
      assert events.take().equals("NodeCreated /done") && events.take().equals("NodeDeleted /a/b");
      assert zk.setData("/mine", null, 0).getEphemeralOwner() == zk.getSessionId();
      assert zk.getEphemerals().equals(List.of("/mine"));
    }
  }
}
