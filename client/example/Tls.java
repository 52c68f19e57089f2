import static java.nio.charset.StandardCharsets.UTF_8;

import java.nio.file.Path;
import java.nio.file.Paths;
import whale.Client;
import whale.ClientOptions;

/**
 * Connects with TLS and a token: java -cp /usr/share/java/whale.jar Tls.java [HOST:PORT,...].
 *
 * <p>The current directory must contain the directory application with the cluster's credentials.
 */
public final class Tls {
  private Tls() {}

  /** Writes a key to the cluster of the first argument, or else to that of whale dev. */
  public static void main(String[] arguments) {
    Path files = Paths.get("application");
    ClientOptions options =
        new ClientOptions()
            .cluster(arguments.length > 0 ? arguments[0] : "127.0.0.1:7400")
            .tls(files.resolve("ca.pem"), files.resolve("cert.pem"), files.resolve("key.pem"))
            .tokenFile(files.resolve("token"));
    try (Client client = Client.connect(options)) {
      client.put("greeting".getBytes(UTF_8), "hello".getBytes(UTF_8));
      System.out.println("written");
    }
  }
}
