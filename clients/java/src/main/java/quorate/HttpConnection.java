package quorate;

import java.io.BufferedInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.net.InetSocketAddress;
import java.net.Socket;
import java.net.URI;
import java.nio.ByteBuffer;
import java.nio.channels.SocketChannel;
import java.security.GeneralSecurityException;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.atomic.AtomicLong;
import javax.net.ssl.SSLContext;
import javax.net.ssl.SSLParameters;
import javax.net.ssl.SSLSocket;

/**
 * One HTTP/1.1 connection, which reads as the body of its current response. The JDK's client is
 * unsuitable, because it hides its connections and cannot be closed.
 *
 * <p>One thread uses it at a time. Its calls block until that thread is interrupted, or any thread
 * closes the connection.
 */
final class HttpConnection extends InputStream {
  private static final int MAX_LINE = 65_536;

  final URI endpoint;
  final long generation; // See ConnectionPool.
  final AtomicLong silentMillis = new AtomicLong(); // Exchange counts, and each read resets.
  volatile boolean keepAlive;
  int status;
  Map<String, String> fields; // The headers of the current response.
  private final SSLContext tls;
  private final SocketChannel channel; // Unlike a plain socket, it reacts to interrupts.
  private InputStream in;
  private OutputStream out;
  private boolean moreChunks;
  private long unread; // The bytes that are left of the chunk, or of a body without chunks.

  HttpConnection(URI endpoint, SSLContext tls, long generation) throws IOException {
    this.endpoint = endpoint;
    this.tls = tls;
    this.generation = generation;
    channel = SocketChannel.open();
  }

  /** Connects if necessary, sends a request, and reads the headers of the response. */
  void send(String method, String target, Map<String, String> headers, String body)
      throws IOException, GeneralSecurityException {
    if (in == null) {
      connect();
    }
    StringBuilder request = new StringBuilder(method + " " + target + " HTTP/1.1\r\n");
    request.append("Host: " + endpoint.getRawAuthority() + "\r\n");
    headers.forEach((name, value) -> request.append(name + ": " + value + "\r\n"));
    request.append("Content-Length: " + Json.utf8(body).length + "\r\n\r\n");
    out.write(Json.utf8(request + body));
    do {
      readHeaders();
    } while (status < 200);
  }

  @Override
  public int read() throws IOException {
    byte[] one = new byte[1];
    return read(one) < 0 ? -1 : Byte.toUnsignedInt(one[0]);
  }

  @Override
  public int read(byte[] buffer, int offset, int length) throws IOException {
    if (unread == 0 && moreChunks) {
      String line = readLine(); // An empty line ends the previous chunk.
      unread = Long.parseLong((line.isEmpty() ? readLine() : line).split(";")[0], 16);
      moreChunks = unread > 0;
      if (!moreChunks) {
        readFields();
      }
    }
    if (unread == 0) {
      return -1;
    }
    int count = in.read(buffer, offset, (int) Math.min(length, unread));
    unread -= Math.max(count, 0);
    silentMillis.set(0);
    return count;
  }

  /** Detects a closed connection before its use would make the outcome of a write unknown. */
  boolean isReusable() {
    if (!keepAlive) {
      return false;
    }
    try {
      channel.configureBlocking(false);
      boolean quiet = channel.read(ByteBuffer.allocate(1)) == 0;
      channel.configureBlocking(true);
      return quiet && unread == 0 && !moreChunks;
    } catch (IOException e) {
      return false;
    }
  }

  /** Skips the closing message of TLS, because sending it could block. */
  @Override
  public void close() {
    try {
      channel.close();
    } catch (IOException e) {
      // The descriptor is released anyway.
    }
  }

  private void connect() throws IOException, GeneralSecurityException {
    Socket socket = channel.socket();
    socket.setTcpNoDelay(true);
    socket.connect(new InetSocketAddress(endpoint.getHost(), endpoint.getPort()));
    if (endpoint.getScheme().equals("https")) {
      SSLSocket secure = (SSLSocket) (tls == null ? SSLContext.getDefault() : tls)
          .getSocketFactory().createSocket(socket, endpoint.getHost(), endpoint.getPort(), true);
      SSLParameters parameters = secure.getSSLParameters();
      parameters.setEndpointIdentificationAlgorithm("HTTPS"); // This verifies the host name.
      secure.setSSLParameters(parameters);
      socket = secure;
    }
    in = new BufferedInputStream(socket.getInputStream());
    out = socket.getOutputStream();
  }

  private void readHeaders() throws IOException {
    String[] start = readLine().split(" ");
    status = Integer.parseInt(start[1]);
    fields = readFields();
    keepAlive = start[0].equals("HTTP/1.1") && !"close".equalsIgnoreCase(fields.get("Connection"));
    moreChunks = "chunked".equalsIgnoreCase(fields.get("Transfer-Encoding"));
    String length = fields.getOrDefault("Content-Length", String.valueOf(Long.MAX_VALUE));
    unread = moreChunks ? 0 : Long.parseLong(length);
  }

  private Map<String, String> readFields() throws IOException {
    Map<String, String> read = new TreeMap<>(String.CASE_INSENSITIVE_ORDER);
    for (String line = readLine(); !line.isEmpty(); line = readLine()) {
      String[] field = line.split(":", 2);
      read.put(field[0], field[1].strip());
    }
    return read;
  }

  private String readLine() throws IOException {
    StringBuilder line = new StringBuilder();
    for (int next = in.read(); next != '\n'; next = in.read()) {
      if (next < 0 || line.length() == MAX_LINE) {
        throw new IOException(next < 0 ? "the connection was closed" : "the response is not HTTP");
      }
      line.append((char) next);
    }
    return line.toString().strip();
  }
}
