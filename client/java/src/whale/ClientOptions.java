package whale;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.nio.file.Path;
import java.time.Duration;
import java.util.LinkedHashMap;
import java.util.Map;

/** The settings for {@link Client#connect}. Each method returns this object. Not thread-safe. */
public final class ClientOptions {
  private final Map<String, String> values = new LinkedHashMap<>();

  /** Makes the defaults, which suit {@code whale dev}. */
  public ClientOptions() {}

  /** Sets the coordinators as HOST:PORT, separated by commas. The default is 127.0.0.1:7400. */
  public ClientOptions cluster(String coordinators) {
    return set("cluster", coordinators);
  }

  /** Sets the max time of connecting and of each request, with its retries. The default is 5 s. */
  public ClientOptions timeout(Duration timeout) {
    return set("timeout", Client.millisOf("timeout", timeout) + "ms");
  }

  /** Sets the token that says what this client may do. */
  public ClientOptions token(String token) {
    return set("token", token);
  }

  /** Takes the token from a file instead. The client follows changes of that file. */
  public ClientOptions tokenFile(Path file) {
    return set("token-file", file.toString());
  }

  /** Turns TLS on, with PEM files: the cluster's CA, and this client's certificate and key. */
  public ClientOptions tls(Path ca, Path certificate, Path key) {
    return set("tls-ca", ca.toString())
        .set("tls-cert", certificate.toString())
        .set("tls-key", key.toString());
  }

  /**
   * Sets any option of {@code whale_connect} in whale/whale.h, such as "allow-plaintext" or
   * "primary-reads". An unknown name or a wrong value is refused by {@link Client#connect}.
   */
  public ClientOptions set(String name, String value) {
    if (name.indexOf(0) >= 0 || value.indexOf(0) >= 0) {
      throw new IllegalArgumentException("an option must not contain the character 0");
    }
    if (name.equals("shared")) {
      throw new IllegalArgumentException("a Java client is always shared; remove that option");
    }
    values.put(name, value);
    return this;
  }

  byte[] toWords() {
    StringBuilder words = new StringBuilder("shared\0true\0");
    values.forEach((name, value) -> words.append(name).append('\0').append(value).append('\0'));
    return words.toString().getBytes(UTF_8);
  }
}
