package quorate;

import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Comparator;
import java.util.stream.Stream;

/** A throw-away member on the loopback interface, for an application's own tests. */
public final class TestServer implements AutoCloseable {
  private final String endpoint;
  private final String consulEndpoint;
  private final Path directory;
  private Process process;

  private TestServer() throws IOException {
    InetAddress loopback = InetAddress.getByName("127.0.0.1");
    try (ServerSocket first = new ServerSocket(0, 1, loopback);
        ServerSocket second = new ServerSocket(0, 1, loopback)) {
      endpoint = "127.0.0.1:" + first.getLocalPort();
      consulEndpoint = "127.0.0.1:" + second.getLocalPort();
    }
    directory = Files.createTempDirectory("quorate");
  }

  /** Runs {@code $QUORATE_BINARY}, or {@code quorate} from the path, and returns once locks work. */
  public static TestServer start() throws IOException {
    TestServer server = new TestServer();
    try {
      server.launch();
      return server;
    } catch (IOException | RuntimeException e) {
      server.close();
      throw e;
    }
  }

  /** Returns the address to pass to {@link QuorateClient#builder}. */
  public String endpoint() {
    return endpoint;
  }

  /** Returns the address to pass to {@link QuorateClient.Builder#consulEndpoints}. */
  public String consulEndpoint() {
    return consulEndpoint;
  }

  /** Kills the member, and deletes its data. */
  @Override
  public void close() throws IOException {
    if (process != null) {
      process.destroyForcibly().onExit().join();
    }
    try (Stream<Path> files = Files.exists(directory) ? Files.walk(directory) : Stream.empty()) {
      files.sorted(Comparator.reverseOrder()).forEach(file -> file.toFile().delete());
    }
  }

  private void launch() throws IOException {
    Path log = directory.resolve("log");
    ProcessBuilder builder = new ProcessBuilder(
        System.getenv().getOrDefault("QUORATE_BINARY", "quorate"), "serve",
        "--data-dir", directory.resolve("data").toString(), "--listen-etcd", endpoint,
        "--listen-consul", consulEndpoint);
    builder.environment().keySet().removeIf(name -> name.matches("(QUORATE|ETCD)_.*"));
    process = builder.redirectErrorStream(true).redirectOutput(log.toFile()).start();
    Limit limit = new Limit(Duration.ofMinutes(1));
    while (process.isAlive() && !limit.hasEnded()) {
      try (QuorateClient client = QuorateClient.builder(endpoint).build()) {
        client.lock("ready", LockOptions.shared().withWait(Duration.ZERO)).close();
        return;
      } catch (QuorateException e) {
        limit.backOff(0);
      }
    }
    throw new IOException("the server did not start:\n" + Files.readString(log));
  }
}
