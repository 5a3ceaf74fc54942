package quorate;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.Map;
import javax.net.ssl.SSLContext;

/** The content of a profile. docs/dev/client-libraries.md defines the format. */
record Profile(String endpoints, String space, SSLContext tls, String consulEndpoints,
    String consulToken) {
  static Profile read(Path file) {
    String text;
    try {
      text = Files.readString(file, StandardCharsets.ISO_8859_1);
    } catch (IOException e) {
      throw new IllegalArgumentException("cannot read the profile: " + e, e);
    }

    Map<String, String> settings = new HashMap<>();
    for (String line : text.split("-----BEGIN", 2)[0].split("\n")) {
      String[] parts = line.split("=", 2);
      if (parts.length == 2) {
        settings.put(parts[0].strip(), parts[1].strip());
      }
    }
    String endpoints = settings.getOrDefault("endpoints", "");
    if (endpoints.isEmpty()) {
      throw new IllegalArgumentException(
          file + " is not a profile in UTF-8, because it has no line `endpoints = ...`");
    }
    String space = settings.getOrDefault("space", "");
    return new Profile(endpoints, space, PemFiles.load(file, file, file),
        settings.getOrDefault("consul-endpoints", ""), settings.getOrDefault("consul-token", ""));
  }
}
