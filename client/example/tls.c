// Connects with TLS and a token, and writes a key. The current directory must
// contain the directory `application` with the cluster's credentials.
//
//   cc tls.c $(pkg-config --cflags --libs whale) -o tls
//   ./tls HOST:PORT[,HOST:PORT...]
#include <stdio.h>
#include <whale/whale.h>

int main(int argc, char **argv) {
  const char *options[] = {"cluster",    argc > 1 ? argv[1] : "127.0.0.1:7400",
                           "tls-ca",     "application/ca.pem",
                           "tls-cert",   "application/cert.pem",
                           "tls-key",    "application/key.pem",
                           "token-file", "application/token",
                           NULL};
  whale_client *client = NULL;
  const int ok = whale_connect(options, &client) == WHALE_OK &&
                 whale_put(client, "greeting", 8, "hello", 5, NULL) == WHALE_OK;
  puts(ok ? "written" : whale_message());
  whale_close(client);
  return !ok;
}
