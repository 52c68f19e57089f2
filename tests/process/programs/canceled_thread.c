// Cancels threads that use a client, and then uses it.
//
//   canceled_thread ADDRESS IS_SHARED
#include <pthread.h>
#include <stdint.h>
#include <unistd.h>
#include <whale/whale.h>

static void *Follow(void *watch) {
  whale_changes *changes = NULL;
  whale_watch_next(watch, UINT32_MAX, &changes);
  return NULL;
}

static void *Write(void *client) {
  while (whale_put(client, "k", 1, "v", 1, NULL) == WHALE_OK) {
  }
  return NULL;
}

static int IsCanceled(void *(*run)(void *), void *argument) {
  pthread_t thread = 0;
  void *result = NULL;
  pthread_create(&thread, NULL, run, argument);
  usleep(100000);
  pthread_cancel(thread);
  pthread_join(thread, &result);
  return result != NULL;
}

int main(int argc, char **argv) {
  if (argc != 3) return 2;
  const char *options[] = {"cluster", argv[1], "shared", argv[2],
                           "timeout", "60s",   NULL};
  whale_client *client = NULL;
  whale_watch *watch = NULL;
  const int ok = whale_connect(options, &client) == WHALE_OK &&
                 whale_watch_open(client, "none", 4, 0, &watch) == WHALE_OK &&
                 IsCanceled(Follow, watch) && IsCanceled(Write, client) &&
                 whale_put(client, "k", 1, "v", 1, NULL) == WHALE_OK;
  whale_watch_close(watch);
  whale_close(client);
  return !ok;
}
