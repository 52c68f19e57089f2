// cost CLUSTER: for each line "get|put CALLS", prints a call's median ns. See
// bench/java_cost.py.
#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <whale/whale.h>

enum { kMaxCalls = 100000 };

static long NowNs(void) {
  struct timespec now;
  clock_gettime(CLOCK_MONOTONIC, &now);
  return now.tv_sec * 1000000000 + now.tv_nsec;
}

static int Compare(const void *a, const void *b) {
  const long difference = *(const long *)a - *(const long *)b;
  return (difference > 0) - (difference < 0);
}

static void Require(whale_status status) {
  if (status == WHALE_OK) return;
  fprintf(stderr, "%s\n", whale_message());
  exit(1);
}

int main(int argc, char **argv) {
  static const char value[1000];
  static long times[kMaxCalls];
  if (argc != 2) return 2;
  // Thread-safe, as Java's client is.
  const char *options[] = {"cluster", argv[1], "shared", "true", NULL};
  whale_client *client = NULL;
  Require(whale_connect(options, &client));
  char kind[4];
  int calls = 0;
  while (scanf("%3s %d", kind, &calls) == 2 && calls > 0 &&
         calls <= kMaxCalls) {
    for (int i = 0; i < calls; ++i) {
      whale_result *result = NULL;
      const long begin = NowNs();
      Require(kind[0] == 'g'
                  ? whale_get(client, "cost", 4, &result)
                  : whale_put(client, "cost", 4, value, sizeof(value), NULL));
      whale_free(result);
      times[i] = NowNs() - begin;
    }
    qsort(times, calls, sizeof(times[0]), Compare);
    printf("%ld\n", times[calls / 2]);
    fflush(stdout);
  }
  whale_close(client);
  return 0;
}
