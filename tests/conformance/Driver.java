import java.io.BufferedReader;
import java.io.FileInputStream;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.KeyFactory;
import java.security.KeyStore;
import java.security.cert.Certificate;
import java.security.cert.CertificateFactory;
import java.security.spec.PKCS8EncodedKeySpec;
import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.SQLException;
import java.sql.Statement;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Base64;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import javax.net.ssl.KeyManagerFactory;
import javax.net.ssl.SSLContext;
import javax.net.ssl.TrustManagerFactory;
import quorate.Code;
import quorate.Database;
import quorate.Event;
import quorate.FencedLock;
import quorate.Leader;
import quorate.LockOptions;
import quorate.QuorateClient;
import quorate.QuorateException;
import quorate.Token;
import quorate.Transaction;
import quorate.Watch;

/** Drives the Java library. drivers.py describes the commands. */
final class Driver {
  private static final PrintStream OUT = new PrintStream(System.out, true, StandardCharsets.UTF_8);
  private static final Duration TIMEOUT = Duration.ofMillis(Long.parseLong(setting("TIMEOUT_MS")));
  private static final Map<String, String> KINDS = Map.of(
      "OutcomeUnknownException", "unknown", "UnavailableException", "unavailable",
      "FencedException", "fenced", "LockBusyException", "busy", "DeadlockException", "deadlock",
      "LockLostException", "lost", "CompactedException", "compacted",
      "TransactionAbortedException", "aborted", "AlreadyCommittedException", "committed");

  private final QuorateClient client;
  private final Map<String, FencedLock> locks = new HashMap<>();
  private Watch watch;
  private Connection orders;
  private Connection stock;

  private Driver() throws Exception {
    QuorateClient.Builder builder = QuorateClient.builder(setting("ENDPOINTS"))
        .space(setting("SPACE")).login(setting("USER"), setting("PASSWORD"))
        .timeout(TIMEOUT);
    client = (setting("CA").isEmpty() ? builder : builder.tls(tls())).build();
  }

  public static void main(String[] arguments) throws Exception {
    Driver driver = new Driver();
    BufferedReader in = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
    for (String line; (line = in.readLine()) != null; ) {
      try {
        OUT.println("ok " + driver.run(line.split(" ")));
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

  private static Certificate certificate(String file) throws Exception {
    try (FileInputStream in = new FileInputStream(file)) {
      return CertificateFactory.getInstance("X.509").generateCertificate(in);
    }
  }

  private static SSLContext tls() throws Exception {
    KeyStore store = KeyStore.getInstance("PKCS12");
    store.load(null, null);
    store.setCertificateEntry("ca", certificate(setting("CA")));
    TrustManagerFactory trust = TrustManagerFactory.getInstance("PKIX");
    trust.init(store);
    if (!setting("CERT").isEmpty()) {
      String pem = Files.readString(Path.of(setting("KEY"))).replaceAll("-----.*-----", "");
      PKCS8EncodedKeySpec key = new PKCS8EncodedKeySpec(Base64.getMimeDecoder().decode(pem));
      store.setKeyEntry("client", KeyFactory.getInstance("EC").generatePrivate(key), new char[0],
          new Certificate[] {certificate(setting("CERT"))});
    }
    KeyManagerFactory keys = KeyManagerFactory.getInstance("SunX509");
    keys.init(store, new char[0]);
    SSLContext context = SSLContext.getInstance("TLS");
    context.init(keys.getKeyManagers(), trust.getTrustManagers(), null);
    return context;
  }

  private static String words(Enum<?> constant) {
    return constant.name().toLowerCase(Locale.ROOT).replace('_', ' ');
  }

  private static String describe(Leader leader) {
    return leader.value() + " " + leader.token().number();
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
      case "next": return next();
      case "claim": return claim(a[1], a[2]);
      case "sell": return sell(a[1], a[2], a[3], a[4], a[5], a[6]);
      case "outcome": return words(client.outcome(a[1]));
      case "bench": return bench(a[1], Integer.parseInt(a[2]), Long.parseLong(a[3]));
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
      case "churn" -> churn();
      case "connect" -> {
        orders = DriverManager.getConnection("jdbc:postgresql://127.0.0.1:" + a[1] + "/shop?user=shop&sslmode=disable");
        stock = DriverManager.getConnection("jdbc:mariadb://127.0.0.1:" + a[2] + "/shop?user=shop");
      }
      default -> throw new IllegalArgumentException(a[0]);
    }
  }

  private static void churn() throws InterruptedException {
    int threads = Thread.activeCount();
    for (int i = 0; i < 30; i++) {
      try (QuorateClient other = QuorateClient.builder(setting("ENDPOINTS")).timeout(TIMEOUT).build()) {
        other.get("any");
      }
    }
    while (Thread.activeCount() > threads + 10) {
      System.gc();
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

  private String next() {
    Event event = watch.next();
    return event.item().key() + " " + (event.deleted() ? "-" : event.item().text()) + " " + event.item().modRevision();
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
    Map<String, Database> databases = Map.of("orders", Database.postgreSql(orders), "stock", Database.mariaDb(stock));
    try (Transaction sale = client.begin(databases, id.equals("-") ? null : id, TIMEOUT);
        Statement inOrders = orders.createStatement();
        Statement inStock = stock.createStatement()) {
      try {
        inOrders.execute("UPDATE account SET amount = amount - " + amount + " WHERE id = " + row);
      } catch (SQLException e) {
        // The commit must notice this failure.
      }
      inStock.execute("UPDATE account SET amount = amount + " + amount + " WHERE id = " + row);
      sale.expect(key, 0);
      sale.put(key, amount);
      List.of(tokens(lock)).forEach(sale::fence);
      if (end.equals("commit")) {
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
    ExecutorService pool = Executors.newFixedThreadPool(threads);
    long total = 0;
    for (Future<Long> count : pool.invokeAll(tasks)) {
      total += count.get();
    }
    pool.shutdown();
    return total;
  }
}
