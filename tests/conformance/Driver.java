import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.SQLException;
import java.sql.Statement;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;
import javax.sql.XAConnection;
import org.postgresql.xa.PGXADataSource;
import quorate.Cache;
import quorate.Code;
import quorate.ConflictException;
import quorate.Credentials;
import quorate.Database;
import quorate.Event;
import quorate.FencedLock;
import quorate.Group;
import quorate.Instance;
import quorate.KeyValue;
import quorate.Leader;
import quorate.Listing;
import quorate.LockOptions;
import quorate.Mutex;
import quorate.QuorateClient;
import quorate.QuorateException;
import quorate.Recipe;
import quorate.Registration;
import quorate.Run;
import quorate.Scan;
import quorate.Schedule;
import quorate.Service;
import quorate.ServiceFollower;
import quorate.ServiceRegistration;
import quorate.Share;
import quorate.Token;
import quorate.Transaction;
import quorate.Watch;

/** Drives the Java library. drivers.py describes the commands. */
final class Driver {
  private static final PrintStream OUT = new PrintStream(System.out, true, StandardCharsets.UTF_8);
  private static final Duration TIMEOUT = Duration.ofMillis(Long.parseLong(setting("TIMEOUT_MS")));
  private static final Duration ENDLESS = Duration.ofDays(1);
  private static final Map<String, String> KINDS = Map.of(
      "OutcomeUnknownException", "unknown", "UnavailableException", "unavailable",
      "FencedException", "fenced", "LockBusyException", "busy", "DeadlockException", "deadlock",
      "LockLostException", "lost", "CompactedException", "compacted",
      "TransactionAbortedException", "aborted", "AlreadyCommittedException", "committed",
      "PartialRollbackException", "partial");

  private final QuorateClient client;
  private final Map<String, FencedLock> locks = new HashMap<>();
  private final CompletableFuture<Void> unstuck = new CompletableFuture<>();
  private volatile boolean closing;
  private Watch watch;
  private Scan scan;
  private Share share;
  private Transaction transaction;
  private Group group;
  private Cache cache;
  private ServiceFollower follower;
  private Recipe recipe;
  private Database ordersParticipant;
  private Connection orders;
  private Connection stock;

  private Driver() throws Exception {
    QuorateClient.Builder builder = setting("ENDPOINTS").isEmpty()
        ? QuorateClient.fromProfile()
        : QuorateClient.builder(setting("ENDPOINTS")).space(setting("SPACE"));
    builder.login(setting("USER"), setting("PASSWORD")).timeout(TIMEOUT);
    if (!setting("CONSUL_ENDPOINTS").isEmpty()) {
      builder.consulEndpoints(setting("CONSUL_ENDPOINTS")).consulToken(setting("CONSUL_TOKEN"));
    }
    if (file("PASSWORD_FILE") != null) {
      builder.login(() -> new Credentials(setting("USER"), Files.readString(file("PASSWORD_FILE"))));
    }
    if (!setting("END_ON_REFUSAL").isEmpty()) {
      builder.endRecipesOnRefusal();
    }
    if (!setting("RECOVERS_ITSELF").isEmpty()) {
      builder.recoversItself();
    }
    client = (setting("CA").isEmpty() ? builder : builder.tls(file("CA"), file("CERT"), file("KEY"))).build();
  }

  public static void main(String[] arguments) throws Exception {
    Driver driver = new Driver();
    BufferedReader in = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
    for (String line; (line = in.readLine()) != null; ) {
      try {
        OUT.println("ok " + driver.run(line.split(" ")));
      } catch (IllegalArgumentException e) {
        OUT.println("error other " + e.getMessage());
      } catch (ConflictException e) {
        OUT.println("error conflict " + e.getMessage());
      } catch (QuorateException e) {
        String other = e.code() == Code.PERMISSION_DENIED ? "denied" : "other";
        String kind = KINDS.getOrDefault(e.getClass().getSimpleName(), other);
        OUT.println("error " + kind + " " + e.getMessage().replace('\n', ' '));
      }
    }
  }

  private static String setting(String name) {
    return System.getenv().getOrDefault("DRIVER_" + name, "");
  }

  private static Path file(String name) {
    return setting(name).isEmpty() ? null : Path.of(setting(name));
  }

  private static Duration seconds(String number) {
    return Duration.ofSeconds(Long.parseLong(number));
  }

  private static Duration millis(String number) {
    return Duration.ofMillis(Long.parseLong(number));
  }

  private static LockOptions exclusive(String ttl) {
    return LockOptions.exclusive().withTtl(seconds(ttl));
  }

  private static <T> List<T> inParallel(List<Callable<T>> tasks) throws Exception {
    ExecutorService pool = Executors.newFixedThreadPool(tasks.size());
    try {
      List<T> results = new ArrayList<>();
      for (Future<T> result : pool.invokeAll(tasks)) {
        results.add(result.get());
      }
      return results;
    } catch (ExecutionException e) {
      throw e.getCause() instanceof QuorateException cause ? cause : e;
    } finally {
      pool.shutdown();
    }
  }

  private static String words(Enum<?> constant) {
    return constant.name().toLowerCase(Locale.ROOT).replace('_', ' ');
  }

  private static String describe(Leader leader) {
    return leader.value() + " " + leader.token().number();
  }

  private static String describe(KeyValue item) {
    return item.key() + " " + item.text();
  }

  private Token[] tokens(String lock) {
    return lock.equals("-") ? new Token[0] : new Token[] {locks.get(lock).token()};
  }

  private long keep(FencedLock lock) {
    locks.put(lock.token().lock(), lock);
    return lock.token().number();
  }

  private Object run(String[] a) throws Exception {
    switch (a[0]) {
      case "lock": return lock(a[1], a[2], Long.parseLong(a[3]), Long.parseLong(a[4]));
      case "campaign": return keep(client.campaign(a[1], a[2]));
      case "leader": return client.leader(a[1]).map(Driver::describe).orElse("-");
      case "next-leader":
        return describe(client.nextLeader(a[1], new Leader("", new Token(a[1], Long.parseLong(a[2])))));
      case "state": return words(locks.get(a[1]).state());
      case "holds": return client.holds(locks.get(a[1]).token()) ? 1 : 0;
      case "get": return client.get(a[1]).map(item -> item.text() + " " + item.modRevision()).orElse("-");
      case "put": return client.put(a[1], a[2], tokens(a[3]));
      case "delete": return client.delete(a[1], tokens(a[2])) ? 1 : 0;
      case "cas": return client.compareAndSwap(a[1], Long.parseLong(a[2]), a[3], tokens(a[4])) ? 1 : 0;
      case "increment": return client.increment(a[1], Long.parseLong(a[2]), tokens(a[3]));
      case "put-ttl": return client.put(a[1], a[2], seconds(a[3]), tokens(a[4]));
      case "delete-prefix": return client.deletePrefix(optional(a[1]), tokens(a[2]));
      case "scan-begin": return beginScan(a[1]);
      case "scan-rest": return finishScan();
      case "tx-get": return beginAndGet(a[1], a[2]);
      case "tx-put": return putAndCommit(a[1], a[2]);
      case "partitions": return share.partitions().stream().map(String::valueOf).collect(Collectors.joining(" "));
      case "next": return next();
      case "claim": return claim(a[1], a[2]);
      case "sell": return sell(a[1], a[2], a[3], a[4], a[5], a[6]);
      case "outcome": return words(client.outcome(a[1]));
      case "bench": return bench(a[1], Integer.parseInt(a[2]), Long.parseLong(a[3]));
      case "lock-many": return lockMany(a[1], Integer.parseInt(a[2]), Long.parseLong(a[3]));
      case "lock-stuck": return lockStuck(a[1], exclusive(a[2]));
      case "lock-cancel": return lockAndCancel(a[1], exclusive(a[2]), Long.parseLong(a[3]));
      case "reenter": return reenter(a[1]);
      case "members": return group.members().entrySet().stream().map(Object::toString).collect(Collectors.joining(" "));
      case "recipe": return words(recipe.state());
      case "cached": return cached();
      case "register-service": return registerService(a);
      case "instances": return describe(follower.instances());
      default: runWithoutResult(a);
    }
    return "";
  }

  private void runWithoutResult(String[] a) throws Exception {
    switch (a[0]) {
      case "release" -> locks.get(a[1]).close();
      case "guard" -> client.guard(a[1], a[2]);
      case "watch" -> watch = client.watchPrefix(a[1], Long.parseLong(a[2]));
      case "sign-in" -> client.signIn(a[1], a[2], a[3]);
      case "transfer" -> transfer(a[1], Integer.parseInt(a[2]), a[3]);
      case "close" -> {
        closing = true;
        client.close();
      }
      case "parallel-get" -> inParallel(Collections.nCopies(Integer.parseInt(a[2]), () -> client.get(a[1])));
      case "mutex" -> count(a[1], Integer.parseInt(a[2]), Integer.parseInt(a[3]));
      case "mutex-hold" -> {
        Mutex mutex = client.mutex(a[1], exclusive(a[2]).withMaxHold(millis(a[3])));
        mutex.lock();
        mutex.grant().awaitLoss(ENDLESS);
      }
      case "lead" -> recipe = client.lead(a[1], a[2], seconds(a[3]), run -> lead(run, a[1], a[2]));
      case "lead-paused" -> client.lead(a[1], "", seconds(a[2]), run -> {
        // Linux wakes the thread whose id is given. With the id of the process, this thread could run on for a moment.
        String threadId = Files.readSymbolicLink(Path.of("/proc/thread-self")).getFileName().toString();
        new ProcessBuilder("kill", "-STOP", threadId).start().onExit().join();
        OUT.println(run.isStopping() ? "event stop" : "event go on");
      });
      case "share" -> {
        share = client.share(a[1], Integer.parseInt(a[2]), "driver", seconds(a[3]), (partition, run) -> work(partition, run, a[4]));
        recipe = share;
      }
      case "unstick" -> unstuck.complete(null);
      case "close-share" -> share.close();
      case "set-value" -> ((Registration) recipe).setValue(a[1]);
      case "observe" -> client.observe(a[1], leader -> OUT.println("event leader " + leader.map(Leader::value).orElse("-")));
      case "join" -> {
        group = client.group(a[1]);
        recipe = group.join(a[2], a[3], seconds(a[4]));
      }
      case "cache" -> {
        cache = client.cache(a[1], event -> OUT.println("event change " + change(event)), ENDLESS);
        recipe = cache;
      }
      case "once-per" -> recipe = client.oncePer(a[1], schedule(a), seconds(a[3]), run -> {
        OUT.println("event run " + run.start().toEpochMilli() + " " + run.token().number());
        if (a[4].equals("endless")) {
          Thread.sleep(ENDLESS.toMillis());
        } else if (a[4].equals("failing")) {
          throw new IllegalStateException("on purpose");
        }
      });
      case "follow-service" -> {
        follower = client.followService(optional(a[1]), optional(a[2]),
            found -> OUT.println("event instances " + (a[3].equals("count") ? found.size() : describe(found))), ENDLESS);
        recipe = follower;
      }
      case "close-service" -> recipe.close();
      case "churn" -> churn();
      case "connect" -> connect(a[1], a[2]);
      default -> throw new UnsupportedOperationException(a[0]);
    }
  }

  private static String optional(String word) {
    return word.equals("-") ? "" : word;
  }

  private static String describe(List<Instance> instances) {
    List<String> words = new ArrayList<>();
    for (Instance one : instances) {
      String meta = new TreeMap<>(one.meta()).entrySet().stream().map(Object::toString).collect(Collectors.joining(","));
      words.add(String.join("|", one.id(), one.address(), String.valueOf(one.port()), String.join(",", one.tags()), meta));
    }
    return String.join(" ", words);
  }

  private String registerService(String[] a) {
    Service service = Service.of(optional(a[1]), Integer.parseInt(a[2])).withTtl(seconds(a[3])).withAddress(optional(a[4]));
    if (!a[5].equals("-")) {
      service = service.withTags(a[5].split(","));
    }
    if (!a[6].equals("-")) {
      service = service.withMeta(Map.of(a[6].split("=")[0], a[6].split("=")[1]));
    }
    ServiceRegistration registration = client.registerService(service);
    recipe = registration;
    return registration.id();
  }

  private static Schedule schedule(String[] a) {
    Schedule schedule = Schedule.every(millis(a[2])).withOffset(millis(a.length > 5 ? a[5] : "0"));
    return a[a.length - 1].equals("repeat") ? schedule.repeatingInterrupted() : schedule;
  }

  private void connect(String ordersPort, String stockPort) throws SQLException {
    PGXADataSource source = new PGXADataSource();
    source.setUrl("jdbc:postgresql://127.0.0.1:" + ordersPort + "/shop?user=shop&sslmode=disable");
    if (setting("XA").isEmpty()) {
      orders = source.getConnection();
      ordersParticipant = Database.postgreSql(orders);
    } else {
      XAConnection xa = source.getXAConnection();
      orders = xa.getConnection();
      ordersParticipant = Database.xa(xa.getXAResource(), orders);
    }
    stock = DriverManager.getConnection("jdbc:mariadb://127.0.0.1:" + stockPort + "/shop?user=shop");
  }

  private static void churn() throws InterruptedException {
    int threads = Thread.activeCount();
    for (int i = 0; i < 30; i++) {
      try (QuorateClient other = QuorateClient.builder(setting("ENDPOINTS")).timeout(TIMEOUT).build()) {
        other.get("any");
      }
    }
    while (Thread.activeCount() > threads) {
      Thread.sleep(200);
    }
  }

  private long lock(String name, String mode, long ttl, long waitMs) {
    LockOptions options = switch (mode) {
      case "exclusive" -> LockOptions.exclusive();
      case "shared" -> LockOptions.shared();
      default -> LockOptions.semaphore(Integer.parseInt(mode));
    };
    options = options.withTtl(Duration.ofSeconds(ttl)).withListener(state -> OUT.println("event " + words(state)));
    return keep(client.lock(name, waitMs < 0 ? options : options.withWait(Duration.ofMillis(waitMs))));
  }

  private int lockMany(String prefix, int count, long ttl) {
    for (int i = 0; i < count; i++) {
      lock(prefix + i, "exclusive", ttl, -1);
    }
    return Thread.activeCount();
  }

  private long lockStuck(String name, LockOptions options) {
    FencedLock lock = client.lock(name, options.withListener(state -> new Semaphore(0).acquireUninterruptibly()));
    CompletableFuture.runAsync(() -> {
      if (lock.awaitLoss(ENDLESS)) {
        OUT.println("event signalled");
      }
    });
    return keep(lock);
  }

  private String lockAndCancel(String name, LockOptions options, long millis) {
    CompletableFuture<Void> interrupt = CompletableFuture.runAsync(
        Thread.currentThread()::interrupt, CompletableFuture.delayedExecutor(millis, TimeUnit.MILLISECONDS));
    try {
      keep(client.lock(name, options));
      return "granted";
    } catch (QuorateException e) {
      if (e.code() != Code.CANCELLED) {
        throw e;
      }
      return "cancelled";
    } finally {
      interrupt.join();
      Thread.interrupted();
    }
  }

  private void count(String name, int threads, int times) throws Exception {
    Mutex mutex = client.mutex(name, LockOptions.exclusive());
    inParallel(Collections.nCopies(threads, () -> {
      for (int i = 0; i < times; i++) {
        mutex.lock();
        try {
          int count = client.get(name).map(item -> Integer.parseInt(item.text())).orElse(0);
          client.put(name, String.valueOf(count + 1), mutex.grant().token());
        } finally {
          mutex.unlock();
        }
      }
      return null;
    }));
  }

  private String reenter(String name) {
    Mutex mutex = client.reentrantMutex(name, LockOptions.exclusive());
    mutex.lock();
    mutex.lock();
    Token token = mutex.grant().token();
    mutex.unlock();
    int inner = client.holds(token) ? 1 : 0;
    mutex.unlock();
    return inner + " " + (client.holds(token) ? 1 : 0);
  }

  private void lead(Run run, String name, String value) {
    OUT.println("event leading " + run.token().number());
    try {
      Thread.sleep(ENDLESS.toMillis());
    } catch (InterruptedException e) {
      if (closing) {
        client.put(name + "/last", value, run.token());
      }
    } finally {
      OUT.println("event stopped");
    }
  }

  private void work(int partition, Run run, String mode) {
    OUT.println("event start " + partition + " " + run.token().number());
    try {
      if (mode.equals("failing")) {
        throw new IllegalStateException("on purpose");
      }
      Thread.sleep(ENDLESS.toMillis());
    } catch (InterruptedException e) {
      if (mode.equals("stuck")) {
        OUT.println("event asked " + partition);
        unstuck.join();
      }
    } finally {
      OUT.println("event stop " + partition + " " + run.token().number());
    }
  }

  private String beginScan(String prefix) {
    scan = client.scan(prefix);
    return scan.hasNext() ? describe(scan.next()) : "";
  }

  private String finishScan() {
    int count = 0;
    KeyValue last = null;
    for (KeyValue item : scan) {
      count++;
      last = item;
    }
    return last == null ? "0" : count + " " + describe(last);
  }

  private String beginAndGet(String key, String row) throws SQLException {
    transaction = client.begin(Map.of("orders", ordersParticipant), null, TIMEOUT);
    try (Statement inOrders = orders.createStatement()) {
      inOrders.execute("UPDATE account SET amount = amount + 1 WHERE id = " + row);
    }
    return transaction.getText(key).orElse("-");
  }

  private String putAndCommit(String key, String value) {
    transaction.put(key, value);
    String seen = transaction.getText(key).orElse("-");
    transaction.commit();
    return seen;
  }

  private String cached() {
    String state = cache.isCurrent() ? "current " : "stale ";
    Listing listing = cache.snapshot();
    return state + listing.revision()
        + listing.items().stream().map(item -> " " + item.key() + "=" + item.text()).collect(Collectors.joining());
  }

  private static String change(Event event) {
    return event.item().key() + " " + (event.deleted() ? "-" : event.item().text());
  }

  private String next() {
    Event event = watch.next();
    return change(event) + " " + event.item().modRevision();
  }

  private void transfer(String key, int times, String lock) {
    for (int i = 0; i < times; i++) {
      client.transact(draft -> {
        Map.of("eu", -1, "us", 1).forEach((space, change) ->
            draft.put(space, key, String.valueOf(Integer.parseInt(draft.getText(space, key).orElse("0")) + change)));
        List.of(tokens(lock)).forEach(token -> draft.fence("default", token));
        return null;
      });
    }
  }

  private int claim(String prefix, String key) {
    return client.transact(draft -> {
      if (draft.getPrefix("eu", prefix).size() < 3) {
        draft.put("eu", prefix + key, "");
      }
      return draft.getPrefix("eu", prefix).size();
    });
  }

  private String sell(String id, String row, String amount, String key, String lock, String end) throws SQLException {
    String stockName = setting("STOCK_NAME").isEmpty() ? "stock" : setting("STOCK_NAME");
    Map<String, Database> databases = Map.of("orders", ordersParticipant, stockName, Database.mariaDb(stock));
    try (Transaction sale = client.begin(databases, id.equals("-") ? null : id, TIMEOUT);
        Statement inOrders = orders.createStatement();
        Statement inStock = stock.createStatement()) {
      if (!setting("ROLE").isEmpty()) {
        inOrders.execute("SET LOCAL ROLE " + setting("ROLE"));
      }
      try {
        inOrders.execute("UPDATE account SET amount = amount - " + amount + " WHERE id = " + row);
      } catch (SQLException e) {
        // The commit must notice this failure.
      }
      inStock.execute("UPDATE account SET amount = amount + " + amount + " WHERE id = " + row);
      sale.expect(key, 0);
      sale.put(key, amount);
      List.of(tokens(lock)).forEach(sale::fence);
      if (end.startsWith("own-commit")) {
        inOrders.execute("COMMIT");
      } else if (end.startsWith("stray-commit")) {
        try {
          orders.commit();
        } catch (SQLException e) {
          // The driver must refuse it.
        }
      } else if (end.startsWith("myisam")) {
        inStock.execute("INSERT INTO notes VALUES (" + row + ")");
      }
      if (!end.endsWith("rollback")) {
        sale.commit();
      }
      return sale.id();
    }
  }

  private long bench(String name, int threads, long seconds) throws Exception {
    long end = System.nanoTime() + Duration.ofSeconds(seconds).toNanos();
    List<Callable<Long>> tasks = new ArrayList<>();
    for (int i = 0; i < threads; i++) {
      String own = name + i;
      tasks.add(() -> {
        long count = 0;
        for (; System.nanoTime() < end; count++) {
          client.lock(own).close();
        }
        return count;
      });
    }
    return inParallel(tasks).stream().mapToLong(Long::longValue).sum();
  }
}
