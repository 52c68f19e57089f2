// The tasks of docs/clients.md in C, one in each function.
//
//   cc tasks.c $(pkg-config --cflags --libs whale) -o tasks
//   ./tasks [HOST:PORT]
#include <inttypes.h>
#include <stdio.h>
#include <whale/whale.h>
#include <whale/whale_lock.h>

// An absent key is an answer, and not a failure.
static int Succeeded(whale_status status) {
  if (status == WHALE_OK || status == WHALE_NOT_FOUND) return 1;
  fprintf(stderr, "%s\n", whale_message());
  return 0;
}

// Any number of threads can use a client that has the option "shared".
static int ShareAClient(const char *cluster) {
  const char *options[] = {"cluster", cluster, "shared", "true", NULL};
  whale_client *shared = NULL;
  const int ok = Succeeded(whale_connect(options, &shared)) &&
                 Succeeded(whale_put(shared, "mine", 4, "value", 5, NULL));
  whale_close(shared);
  return ok;
}

static int Count(whale_client *client) {
  int64_t visits = 0;
  const int ok = Succeeded(whale_increment(client, "visits", 6, 1, &visits));
  if (ok) printf("%" PRId64 "\n", visits);
  return ok;
}

// Waits up to 10 s for the lock, and holds it for 10 ms. A lifetime of 0
// selects the default TTL.
static int TakeALock(whale_client *client) {
  whale_lock *lock = NULL;
  int ok = Succeeded(whale_lock_open(client, "jobs/report", 11,
                                     /*lifetime_ms=*/0, 0, &lock)) &&
           Succeeded(whale_lock_acquire(lock, 10000));
  if (ok && whale_lock_held(lock)) {
    printf("token %" PRIu64 "\n", whale_lock_token(lock));
  }
  ok = ok && Succeeded(whale_lock_hold(lock, 10)) &&
       Succeeded(whale_lock_release(lock));
  whale_lock_close(lock);
  return ok;
}

static int GetTheOldValue(whale_client *client) {
  const whale_mutation take = {.size = sizeof(take),
                               .type = WHALE_DELETE,
                               .flags = WHALE_RETURN_OLD,
                               .key = "prize",
                               .key_bytes = 5};
  whale_result *taken = NULL;
  const whale_status status = whale_write(client, &take, &taken);
  if (status == WHALE_OK) puts(whale_details_of(taken)->old_value);
  whale_free(taken);
  return Succeeded(status);
}

// whale_transact() runs this function again after a conflict.
static whale_status EmptyCart(void *context, whale_transaction *transaction) {
  (void)context;
  const whale_mutation drop = {.size = sizeof(drop),
                               .type = WHALE_DELETE,
                               .key = "{cart7}bought",
                               .key_bytes = 13};
  const whale_status found =
      whale_transaction_get(transaction, drop.key, drop.key_bytes, NULL);
  return found == WHALE_OK ? whale_transaction_write(transaction, &drop)
                           : found;
}

static int WriteAtomically(whale_client *client) {
  return Succeeded(whale_transact(client, EmptyCart, NULL, 0, 0));
}

// Reads the first page. For the next one, pass page->value as scan.value.
static int ScanInOrder(whale_client *client) {
  const whale_operation scan = {.size = sizeof(scan),
                                .type = WHALE_SCAN,
                                .key = "order/",
                                .key_bytes = 6,
                                .most_keys = 20};
  whale_result *page = NULL;
  const whale_status status = whale_run(client, &scan, &page);
  if (status == WHALE_OK) {
    for (size_t i = 0; i < page->key_count; ++i) puts(page->keys[i]->key);
  }
  whale_free(page);
  return Succeeded(status);
}

// Waits up to 100 ms for changes, and prints the position from which a later
// watch can resume.
static int FollowChanges(whale_client *client) {
  whale_watch *watch = NULL;
  whale_changes *changes = NULL;
  const char *position = NULL;  // or the stored one
  whale_status status =
      whale_watch_resume(client, "user/", 5, 0, position, &watch);
  if (status == WHALE_OK) status = whale_watch_next(watch, 100, &changes);
  if (status == WHALE_OK) {
    status = whale_watch_position(watch, /*unhandled=*/0, &position);
    if (status == WHALE_OK) {
      printf("%zu changes before %s\n", changes->count, position);
    }
  }
  const int ok = Succeeded(status);
  whale_free_changes(changes);
  whale_watch_close(watch);
  return ok;
}

// A timeout of 0 stands for the client's, and a negative one ends the call at
// once.
static int GetWithOwnTimeout(whale_client *client) {
  const whale_operation quick = {.size = sizeof(quick),
                                 .type = WHALE_GET,
                                 .flags = WHALE_WITH_TIMEOUT,
                                 .key = "greeting",
                                 .key_bytes = 8,
                                 .timeout_ms = 800};
  return Succeeded(whale_run(client, &quick, NULL));
}

int main(int argc, char **argv) {
  const char *cluster = argc > 1 ? argv[1] : "127.0.0.1:7400";
  const char *options[] = {"cluster", cluster, NULL};
  whale_client *client = NULL;
  const int ok = Succeeded(whale_connect(options, &client)) &&
                 ShareAClient(cluster) && Count(client) && TakeALock(client) &&
                 GetTheOldValue(client) && WriteAtomically(client) &&
                 ScanInOrder(client) && FollowChanges(client) &&
                 GetWithOwnTimeout(client);
  whale_close(client);
  return !ok;
}
