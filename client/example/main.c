// First steps with the C library: put, get, compare-and-put, puts from many
// threads.
//
//   cc -std=c11 main.c $(pkg-config --cflags --libs whale) -o whale_example
//   ./whale_example [HOST:PORT]
//
// Prints what it did; exit code 0 when everything came out as it should.
#include <inttypes.h>
#include <stdio.h>
#include <threads.h>
#include <whale/whale.h>

static int Fail(const char *what) {
  fprintf(stderr, "%s: %s\n", what, whale_message());
  return 1;
}

enum { kThreads = 20, kPutsPerThread = 50 };

struct Work {
  whale_client *client;
  int first;
};

static int PutSome(void *argument) {
  const struct Work *work = argument;
  for (int i = work->first; i < work->first + kPutsPerThread; ++i) {
    char key[32];
    const int key_bytes = snprintf(key, sizeof(key), "example/many/%d", i);
    if (whale_put(work->client, key, (size_t)key_bytes, "value", 5, NULL) !=
        WHALE_OK) {
      return Fail("put many");
    }
  }
  return 0;
}

// Threads share the client. Calls that wait together travel together.
static int PutMany(whale_client *client) {
  thrd_t threads[kThreads];
  struct Work work[kThreads];
  int started = 0;
  for (; started < kThreads; ++started) {
    work[started] = (struct Work){client, started * kPutsPerThread};
    if (thrd_create(&threads[started], PutSome, &work[started]) != thrd_success)
      break;
  }
  int failed = started < kThreads;
  for (int i = 0; i < started; ++i) {
    int code = 1;
    thrd_join(threads[i], &code);
    failed |= code;
  }
  return failed;
}

static int Run(whale_client *client) {
  uint64_t version = 0;
  if (whale_put(client, "example/greeting", 16, "hello", 5, &version) !=
      WHALE_OK) {
    return Fail("put");
  }
  printf("put: version %" PRIu64 "\n", version);

  // Writes only if nobody has changed the key since the put.
  const whale_operation swap = {.size = sizeof(swap),
                                .type = WHALE_COMPARE_AND_PUT,
                                .key = "example/greeting",
                                .key_bytes = 16,
                                .value = "hello, whale",
                                .value_bytes = 12,
                                .version = version};
  if (whale_run(client, &swap, NULL) != WHALE_OK) {
    return Fail("compare-and-put");
  }

  whale_result *got = NULL;
  if (whale_get(client, "example/greeting", 16, &got) != WHALE_OK) {
    return Fail("get");
  }
  printf("get: %s\n", got->value);
  whale_free(got);

  if (PutMany(client) != 0) return 1;
  printf("1000 puts are done\n");
  return 0;
}

int main(int argc, char **argv) {
  const char *options[] = {"cluster", argc > 1 ? argv[1] : "127.0.0.1:7400",
                           "shared", "true", NULL};
  whale_client *client = NULL;
  if (whale_connect(options, &client) != WHALE_OK) return Fail("connect");
  const int code = Run(client);
  whale_close(client);
  return code;
}
