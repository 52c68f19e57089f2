// Tests the C library on a running cluster: c_client HOST:PORT. Compiled as
// C11.
//
// tests/process/c_client_test.sh runs it.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>
#include <whale/whale.h>

#define CHECK(condition)                                              \
  do {                                                                \
    if (!(condition)) {                                               \
      fprintf(stderr, "%s:%d: failed: %s (%s)\n", __FILE__, __LINE__, \
              #condition, whale_message());                           \
      exit(1);                                                        \
    }                                                                 \
  } while (0)
#define CHECK_SAYS(text) CHECK(strstr(whale_message(), text) != NULL)

static const char *cluster;

static whale_client *Connect(void) {
  const char *options[] = {"cluster", cluster, "timeout", "60s", NULL};
  whale_client *client = NULL;
  CHECK(whale_connect(options, &client) == WHALE_OK && client != NULL);
  return client;
}

static whale_operation Operation(uint32_t type, const char *key,
                                 const char *value) {
  whale_operation operation = {.size = sizeof(operation), .type = type};
  operation.key = key;
  operation.key_bytes = strlen(key);
  operation.value = value;
  operation.value_bytes = strlen(value);
  return operation;
}

static whale_status ConnectWith(const char *name, const char *value) {
  const char *options[] = {name, value, NULL};
  // Not NULL, so that it can be seen to be set.
  whale_client *client = (whale_client *)&options;
  const whale_status status = whale_connect(options, &client);
  CHECK(client == NULL);
  return status;
}

static void BadOptionsAreRefused(void) {
  CHECK(whale_connect(NULL, NULL) == WHALE_INVALID_ARGUMENT);
  CHECK(ConnectWith("clutser", "host:1") == WHALE_INVALID_ARGUMENT);
  CHECK_SAYS("no option \"clutser\"");
  CHECK(ConnectWith("token=s3cret", "") == WHALE_INVALID_ARGUMENT);
  CHECK_SAYS("no option \"token=***\"");
  CHECK(ConnectWith("0123456789abcdef", NULL) == WHALE_INVALID_ARGUMENT);
  CHECK_SAYS("option *** (16 characters) has no value");
  CHECK(ConnectWith("cluster", NULL) == WHALE_INVALID_ARGUMENT);
  CHECK_SAYS("cluster has no value");
  CHECK(ConnectWith("cluster", "") == WHALE_INVALID_ARGUMENT);
  CHECK_SAYS("name at least one");
  CHECK(ConnectWith("timeout", "5") == WHALE_INVALID_ARGUMENT);
  CHECK_SAYS("such as 250ms");
  CHECK(ConnectWith("buffer-bytes", "-1") == WHALE_INVALID_ARGUMENT);
  CHECK(ConnectWith("allow-plaintext", "yes") == WHALE_INVALID_ARGUMENT);
  CHECK_SAYS("true or false");
}

static void CallsWithoutClientAreRefused(void) {
  const whale_operation get = Operation(WHALE_GET, "key", "");
  const whale_result *results[1];
  whale_result *result = NULL;
  CHECK(whale_put(NULL, "k", 1, "v", 1, NULL) == WHALE_INVALID_ARGUMENT);
  CHECK_SAYS("whale_connect");
  CHECK(whale_get(NULL, "k", 1, &result) == WHALE_INVALID_ARGUMENT);
  CHECK(whale_delete(NULL, "k", 1) == WHALE_INVALID_ARGUMENT);
  CHECK(whale_run(NULL, &get, &result) == WHALE_INVALID_ARGUMENT);
  CHECK(whale_start(NULL, &get, NULL, NULL) == WHALE_INVALID_ARGUMENT);
  CHECK(whale_poll(NULL, 1000000) == 0 && whale_in_flight(NULL) == 0);
  CHECK(whale_take(NULL, 1000000, results, 1) == 0);
  CHECK(whale_descriptor(NULL) == -1 && whale_prepare_wait(NULL) == 0);
  CHECK(whale_write(NULL, NULL, &result) == WHALE_INVALID_ARGUMENT);
  CHECK(whale_start_write(NULL, NULL, NULL, NULL) == WHALE_INVALID_ARGUMENT);
  CHECK(whale_increment(NULL, "k", 1, 1, NULL) == WHALE_INVALID_ARGUMENT);
  CHECK(whale_append(NULL, "k", 1, "v", 1, NULL) == WHALE_INVALID_ARGUMENT);
  CHECK(whale_register(NULL, "v", 1, -1, 0) == WHALE_INVALID_ARGUMENT);
  CHECK(whale_unregister(NULL, "v") == WHALE_INVALID_ARGUMENT);
  CHECK(whale_read_changes(NULL, 0, 0, 0, NULL) == WHALE_INVALID_ARGUMENT);
  CHECK(whale_cluster(NULL) == NULL && whale_details_of(NULL) == NULL);
  whale_free_changes(NULL);
  whale_wake(NULL);
  whale_wake_all(NULL);
  whale_free(NULL);
  whale_close(NULL);
}

static void BadOperationsAreRefused(whale_client *client) {
  CHECK(whale_run(client, NULL, NULL) == WHALE_INVALID_ARGUMENT);
  whale_operation put = Operation(WHALE_PUT, "key", "value");
  put.size = 8;
  CHECK(whale_run(client, &put, NULL) == WHALE_INVALID_ARGUMENT);
  CHECK_SAYS("sizeof(whale_operation)");
  put = Operation(0, "key", "value");
  CHECK(whale_run(client, &put, NULL) == WHALE_INVALID_ARGUMENT);
  put = Operation(1000, "key", "value");
  CHECK(whale_start(client, &put, NULL, NULL) == WHALE_UNIMPLEMENTED);
  CHECK_SAYS("update libwhale");
  put = Operation(WHALE_PUT, "key", "value");
  put.flags = 1u << 31;
  CHECK(whale_run(client, &put, NULL) == WHALE_UNIMPLEMENTED);
  put.flags = WHALE_STALE;
  CHECK(whale_run(client, &put, NULL) == WHALE_INVALID_ARGUMENT);

  CHECK(whale_put(client, NULL, 3, "v", 1, NULL) == WHALE_INVALID_ARGUMENT);
  CHECK_SAYS("the key is NULL but has 3 bytes");
  CHECK(whale_put(client, "k", 1, NULL, 1, NULL) == WHALE_INVALID_ARGUMENT);
  CHECK(whale_put(client, "", 0, "v", 1, NULL) == WHALE_INVALID_ARGUMENT);
  CHECK_SAYS("keys have 1 to 4096");
  CHECK(whale_put(client, "k", SIZE_MAX, "v", 1, NULL) ==
        WHALE_INVALID_ARGUMENT);
  CHECK(whale_put(client, "k", 1, "v", SIZE_MAX, NULL) ==
        WHALE_INVALID_ARGUMENT);
  whale_operation list = Operation(WHALE_LIST_KEYS, "", "");
  list.key_bytes = SIZE_MAX;
  CHECK(whale_run(client, &list, NULL) == WHALE_INVALID_ARGUMENT);
  list = Operation(WHALE_LIST_KEYS, "", "no cursor");
  CHECK(whale_run(client, &list, NULL) == WHALE_INVALID_ARGUMENT);
  CHECK(whale_in_flight(client) == 0);
}

// A program that was compiled with a later whale.h.
static void LaterProgramsWorkUnlessTheyUseNewMembers(whale_client *client) {
  struct {
    whale_operation known;
    uint64_t new_member;
  } later = {.known = Operation(WHALE_PUT, "later", "value")};
  later.known.size = sizeof(later);
  CHECK(whale_run(client, &later.known, NULL) == WHALE_OK);
  later.new_member = 1;
  CHECK(whale_run(client, &later.known, NULL) == WHALE_UNIMPLEMENTED);
  CHECK_SAYS("update libwhale");
}

// A negative timeout has passed, so no healthy cluster can hide that it counts.
static void OperationsHaveTheirOwnTimeouts(whale_client *client) {
  const uint32_t types[] = {WHALE_GET,       WHALE_PUT,        WHALE_OBSERVE,
                            WHALE_LIST_KEYS, WHALE_COUNT_KEYS, WHALE_SCAN,
                            WHALE_HEAD};
  for (size_t i = 0; i < sizeof(types) / sizeof(*types); ++i) {
    CHECK(whale_put(client, "timed", 5, "", 0, NULL) == WHALE_OK);
    whale_operation operation = Operation(types[i], "timed", "");
    operation.timeout_ms = -1;
    CHECK(whale_run(client, &operation, NULL) == WHALE_OK);  // as released
    operation.flags = WHALE_WITH_TIMEOUT;
    CHECK(whale_run(client, &operation, NULL) == WHALE_UNAVAILABLE);
    CHECK_SAYS("within 0 ms");
    operation.timeout_ms = 0;
    CHECK(whale_run(client, &operation, NULL) == WHALE_OK);
  }

  whale_mutation put = {.size = sizeof(put),
                        .type = WHALE_PUT,
                        .key = "timed",
                        .key_bytes = 5,
                        .timeout_ms = -1};
  whale_batch batch = {.size = sizeof(batch),
                       .mutations = &put,
                       .mutation_count = 1,
                       .timeout_ms = -1};
  CHECK(whale_write(client, &put, NULL) == WHALE_UNAVAILABLE);
  CHECK(whale_failure_outcome() == WHALE_OUTCOME_NOT_APPLIED);
  CHECK(whale_commit(client, &batch, NULL) == WHALE_INVALID_ARGUMENT);
  put.timeout_ms = 0;
  CHECK(whale_commit(client, &batch, NULL) == WHALE_UNAVAILABLE);
  batch.timeout_ms = 0;
  CHECK(whale_commit(client, &batch, NULL) == WHALE_OK);
  // The struct of a header from before 0.20.0 ends before the timeout.
  put.size = offsetof(whale_mutation, timeout_ms);
  CHECK(whale_write(client, &put, NULL) == WHALE_INVALID_ARGUMENT);
  CHECK_SAYS("compile it again");
  batch.size = offsetof(whale_batch, timeout_ms);
  CHECK(whale_commit(client, &batch, NULL) == WHALE_INVALID_ARGUMENT);
  CHECK_SAYS("compile it again");

  whale_transaction *transaction = whale_transaction_begin(client);
  whale_transaction_set_timeout(transaction, -1);
  CHECK(whale_transaction_get(transaction, "timed", 5, NULL) ==
        WHALE_UNAVAILABLE);
  whale_transaction_set_timeout(transaction, 0);
  CHECK(whale_transaction_get(transaction, "timed", 5, NULL) == WHALE_OK);
  whale_transaction_free(transaction);
  whale_transaction_set_timeout(NULL, 1);
  whale_changes *changes = NULL;
  CHECK(whale_wait_changes_within(client, 0, 0, 0, 0, -1, &changes) ==
        WHALE_UNAVAILABLE);
  CHECK(whale_delete(client, "timed", 5) == WHALE_OK);
}

static void IfAbsentSaysThatTheKeyExists(whale_client *client) {
  const whale_mutation put = {.size = sizeof(put),
                              .type = WHALE_PUT,
                              .flags = WHALE_IF_ABSENT,
                              .key = "once",
                              .key_bytes = 4};
  CHECK(whale_write(client, &put, NULL) == WHALE_OK);
  CHECK(whale_write(client, &put, NULL) == WHALE_FAILED_PRECONDITION);
  CHECK_SAYS("the key exists");
  CHECK(whale_delete(client, "once", 4) == WHALE_OK);
}

static void ValuesHaveAnyBytes(whale_client *client) {
  const size_t sizes[] = {0, 1, 5000, 4 << 20};
  char *value = malloc(4 << 20);
  for (size_t i = 0; i < 4 << 20; ++i) value[i] = (char)(i * 7);
  for (size_t i = 0; i < sizeof(sizes) / sizeof(*sizes); ++i) {
    uint64_t version = 0;
    whale_result *got = NULL;
    CHECK(whale_put(client, "\0k\xff", 3, value, sizes[i], &version) ==
          WHALE_OK);
    CHECK(whale_get(client, "\0k\xff", 3, &got) == WHALE_OK);
    CHECK(got->value_bytes == sizes[i] && got->version == version);
    CHECK(memcmp(got->value, value, sizes[i]) == 0);
    CHECK(got->value[sizes[i]] == 0 && got->lifetime_ms == 0);
    whale_free(got);
  }
  free(value);
}

static void EveryOperationWorks(whale_client *client) {
  whale_result *got = (whale_result *)client;
  whale_delete(client, "all", 3);
  CHECK(whale_delete(client, "all", 3) == WHALE_NOT_FOUND);
  CHECK(whale_get(client, "all", 3, &got) == WHALE_NOT_FOUND);
  whale_free(got);

  whale_operation swap = Operation(WHALE_COMPARE_AND_PUT, "all", "first");
  CHECK(whale_run(client, &swap, &got) == WHALE_OK);
  CHECK(got->version > 0 && got->copies >= 2 && *got->message == 0);
  swap.version = got->version;
  whale_free(got);
  swap.lifetime_ms = 3600 * 1000;
  swap.flags = WHALE_REPLICATED;
  CHECK(whale_run(client, &swap, NULL) == WHALE_OK);
  CHECK(whale_run(client, &swap, &got) == WHALE_FAILED_PRECONDITION);
  CHECK(got->status == WHALE_FAILED_PRECONDITION && *got->message != 0);
  whale_free(got);

  whale_operation get = Operation(WHALE_GET, "all", "");
  get.flags = WHALE_ANY_REPLICA | WHALE_SESSION;
  CHECK(whale_run(client, &get, &got) == WHALE_OK);
  // Clocks of servers differ by milliseconds.
  CHECK(got->lifetime_ms > 0 && got->lifetime_ms <= 3601 * 1000);
  whale_free(got);

  const whale_operation stay = Operation(WHALE_SET_LIFETIME, "all", "");
  CHECK(whale_run(client, &stay, NULL) == WHALE_OK);
  CHECK(whale_get(client, "all", 3, &got) == WHALE_OK);
  CHECK(got->lifetime_ms == 0 && strcmp(got->value, "first") == 0);
  whale_operation remove = Operation(WHALE_DELETE_IF, "all", "");
  remove.version = got->version + 1;
  CHECK(whale_run(client, &remove, NULL) == WHALE_FAILED_PRECONDITION);
  remove.version = got->version;
  CHECK(whale_run(client, &remove, NULL) == WHALE_OK);
  whale_free(got);

  const whale_operation wait = Operation(WHALE_WAIT_REPLICATED, "", "");
  CHECK(whale_run(client, &wait, NULL) == WHALE_OK);
}

static whale_mutation Mutation(uint32_t type, uint32_t flags, const char *key,
                               const char *value) {
  whale_mutation mutation = {
      .size = sizeof(mutation), .type = type, .flags = flags};
  mutation.key = key;
  mutation.key_bytes = strlen(key);
  mutation.value = value;
  mutation.value_bytes = strlen(value);
  return mutation;
}

static int Has(whale_client *client, const char *key, const char *value) {
  whale_result *got = NULL;
  const int has = whale_get(client, key, strlen(key), &got) == WHALE_OK &&
                  strcmp(got->value, value) == 0;
  whale_free(got);
  return has;
}

static void CheckRefused(whale_client *client, whale_mutation mutation,
                         const char *text) {
  CHECK(whale_write(client, &mutation, NULL) == WHALE_INVALID_ARGUMENT);
  CHECK_SAYS(text);
}

static void BadMutationsAreRefused(whale_client *client) {
  const whale_mutation put = Mutation(WHALE_PUT, 0, "refused", "value");
  const whale_piece piece = {NULL, 1};
  CHECK(whale_write(client, NULL, NULL) == WHALE_INVALID_ARGUMENT);
  CheckRefused(client, Mutation(WHALE_GET, 0, "refused", ""), "whale_run");
  CheckRefused(client, Mutation(WHALE_DELETE, 0, "refused", "v"), "if_value");
  CheckRefused(client, Mutation(WHALE_PUT, WHALE_STALE, "refused", ""),
               "no meaning");
  CheckRefused(client, Mutation(WHALE_APPEND, WHALE_RETURN_OLD, "refused", ""),
               "not the old value");
  whale_mutation bad = put;
  bad.size = 8;
  CheckRefused(client, bad, "sizeof(whale_mutation)");
  bad = put;
  bad.version = 1;
  CheckRefused(client, bad, "WHALE_COMPARE_AND_PUT");
  bad = put;
  bad.amount = 1;
  CheckRefused(client, bad, "WHALE_INCREMENT");
  bad = put;
  bad.if_value = "";
  CheckRefused(client, bad, "WHALE_IF_VALUE");
  bad = put;
  bad.lifetime_ms = bad.expires_unix_ms = 1;
  CheckRefused(client, bad, "not both");
  bad = put;
  bad.piece_count = 1;
  CheckRefused(client, bad, "not both");
  bad.value_bytes = 0;
  CheckRefused(client, bad, "`pieces` is NULL");
  bad.pieces = &piece;
  CheckRefused(client, bad, "the piece is NULL");
  bad.piece_count = SIZE_MAX;
  CheckRefused(client, bad, "at most 160");

  struct {
    whale_mutation known;
    uint64_t new_member;
  } later = {put, 1};
  later.known.size = sizeof(later);
  CHECK(whale_write(client, &later.known, NULL) == WHALE_UNIMPLEMENTED);

  whale_operation operation = Operation(WHALE_PUT, "refused", "value");
  operation.flags = WHALE_IF_VALUE;
  CHECK(whale_run(client, &operation, NULL) == WHALE_INVALID_ARGUMENT);
  CHECK_SAYS("whale_write");
  CHECK(whale_get(client, "refused", 7, NULL) == WHALE_NOT_FOUND);
}

static void UpdatesWork(whale_client *client) {
  int64_t number = 0;
  whale_delete(client, "n", 1);
  CHECK(whale_increment(client, "n", 1, -5, &number) == WHALE_OK);
  CHECK(number == -5);
  CHECK(whale_append(client, "n", 1, "0", 1, &number) == WHALE_OK);
  CHECK(number == 3 && Has(client, "n", "-50"));
  CHECK(whale_increment(client, "n", 1, INT64_MIN, NULL) == WHALE_OUT_OF_RANGE);

  whale_mutation add = Mutation(WHALE_INCREMENT, WHALE_IF_PRESENT, "n", "");
  add.amount = 57;
  const whale_mutation append = Mutation(WHALE_APPEND, 0, "n", "th");
  const whale_result *taken = NULL;
  CHECK(whale_start_write(client, &add, NULL, NULL) == WHALE_OK);
  while (whale_take(client, 1000000, &taken, 1) == 0) continue;
  CHECK(whale_details_of(taken)->number == 7);
  CHECK(whale_start_write(client, &append, NULL, NULL) == WHALE_OK);
  while (whale_take(client, 1000000, &taken, 1) == 0) continue;
  CHECK(whale_details_of(taken)->number == 3 && Has(client, "n", "7th"));
  CHECK(whale_write(client, &add, NULL) == WHALE_FAILED_PRECONDITION);
  CHECK_SAYS("not an integer");
}

static void ConditionsAndOldValuesWork(whale_client *client) {
  whale_result *got = NULL;
  whale_delete(client, "lock", 4);
  whale_mutation write = Mutation(WHALE_PUT, WHALE_IF_PRESENT, "lock", "mine");
  CHECK(whale_write(client, &write, NULL) == WHALE_FAILED_PRECONDITION);
  write.flags = WHALE_IF_ABSENT | WHALE_RETURN_OLD;
  write.expires_unix_ms = ((int64_t)time(NULL) + 3600) * 1000;
  CHECK(whale_write(client, &write, &got) == WHALE_OK);
  CHECK(got->version > 0 && whale_details_of(got)->old_value == NULL);
  whale_free(got);
  CHECK(whale_write(client, &write, NULL) == WHALE_FAILED_PRECONDITION);

  whale_operation get = Operation(WHALE_GET, "lock", "");
  get.flags = WHALE_AT_REPLICA;
  CHECK(whale_run(client, &get, NULL) == WHALE_INVALID_ARGUMENT);
  get.version = 2;
  CHECK(whale_run(client, &get, &got) == WHALE_OK);
  CHECK(llabs(whale_details_of(got)->expires_unix_ms - write.expires_unix_ms) <
        60000);
  whale_free(got);

  write = Mutation(WHALE_DELETE, WHALE_IF_VALUE | WHALE_RETURN_OLD, "lock", "");
  CHECK(whale_write(client, &write, NULL) == WHALE_FAILED_PRECONDITION);
  write.if_value = "mine";
  write.if_value_bytes = 4;
  CHECK(whale_write(client, &write, &got) == WHALE_OK);
  const whale_details *details = whale_details_of(got);
  CHECK(details->old_value_bytes == 4 && !strcmp(details->old_value, "mine"));
  whale_free(got);
  CHECK(whale_get(client, "lock", 4, NULL) == WHALE_NOT_FOUND);
}

static void PiecesArePutFromRegisteredMemory(whale_client *client) {
  enum { kHeader = 16384, kBytes = 65536 };
  const int fd = memfd_create("pieces", MFD_ALLOW_SEALING);
  CHECK(fd >= 0 && ftruncate(fd, kHeader + kBytes) == 0 &&
        fcntl(fd, F_ADD_SEALS, F_SEAL_SHRINK) == 0);
  char *memory =
      mmap(NULL, kBytes, PROT_READ | PROT_WRITE, MAP_SHARED, fd, kHeader);
  CHECK(memory != MAP_FAILED);
  memset(memory, 'm', kBytes);
  CHECK(whale_register(client, memory, kBytes, fd, kHeader) == WHALE_OK);

  const whale_piece pieces[] = {{"head", 4}, {memory, kBytes}};
  whale_mutation put = Mutation(WHALE_PUT, 0, "pieces", "");
  put.pieces = pieces;
  put.piece_count = 2;
  whale_result *got = NULL;
  const whale_result *taken = NULL;
  for (int round = 0; round < 4; ++round) {
    memory[kBytes - 1] = (char)round;
    if (round % 2 == 0) {
      CHECK(whale_write(client, &put, NULL) == WHALE_OK);
    } else {
      CHECK(whale_start_write(client, &put, NULL, NULL) == WHALE_OK);
      CHECK(whale_unregister(client, memory) == WHALE_FAILED_PRECONDITION);
      while (whale_take(client, 1000000, &taken, 1) == 0) continue;
    }
    CHECK(whale_get(client, "pieces", 6, &got) == WHALE_OK);
    CHECK(got->value_bytes == 4 + kBytes && !memcmp(got->value, "head", 4));
    CHECK(memcmp(got->value + 4, memory, kBytes) == 0);
    if (round > 0) {
      put.type = WHALE_COMPARE_AND_PUT;
      put.version = got->version;
    }
    whale_free(got);
  }
  CHECK(whale_unregister(client, memory) == WHALE_OK);
  CHECK(whale_unregister(client, memory) == WHALE_NOT_FOUND);
  munmap(memory, kBytes);
  close(fd);
}

static void ChangesAreRead(whale_client *client) {
  enum { kShards = 3 };
  uint64_t from[kShards];
  whale_changes *read = NULL;
  for (uint32_t shard = 0; shard < kShards; ++shard) {
    CHECK(whale_read_changes(client, shard, 0, 0, &read) == WHALE_OK);
    CHECK(read->count == 0 && read->next == read->end);
    from[shard] = read->next;
    whale_free_changes(read);
  }
  CHECK(whale_read_changes(client, kShards, 0, 0, &read) ==
        WHALE_INVALID_ARGUMENT);
  CHECK(read == NULL);
  CHECK(whale_read_changes(client, 0, 0, WHALE_STALE, &read) ==
        WHALE_INVALID_ARGUMENT);

  uint64_t version = 0;
  CHECK(whale_put(client, "fed", 3, "", 0, &version) == WHALE_OK);
  CHECK(whale_delete(client, "fed", 3) == WHALE_OK);
  size_t count = 0;
  for (uint32_t shard = 0; shard < kShards; ++shard) {
    for (int is_behind = 1; is_behind; whale_free_changes(read)) {
      CHECK(whale_read_changes(client, shard, from[shard], 0, &read) ==
            WHALE_OK);
      for (size_t i = 0; i < read->count; ++i, ++count) {
        const whale_change *change = read->changes[i];
        CHECK(change->key_bytes == 3 && strcmp(change->key, "fed") == 0);
        CHECK(count == 0 ? change->value != NULL && change->version == version
                         : change->value == NULL && change->version > version);
      }
      from[shard] = read->next;
      is_behind = read->next < read->end;
    }
  }
  CHECK(count == 2);

  const whale_cluster_info *info = whale_cluster(client);
  CHECK(info->version >= 12 && !info->evicts && info->loss_mark == 0);
}

enum { kMany = 1000 };

static void StartPut(whale_client *client, int i, whale_done *done,
                     void *context) {
  char key[32];
  snprintf(key, sizeof(key), "many/%d", i);
  const whale_operation put = Operation(WHALE_PUT, key, key);
  CHECK(whale_start(client, &put, done, context) == WHALE_OK);
}

static void Count(void *context, const whale_result *result) {
  CHECK(result->status == WHALE_OK && result->context == context);
  ++*(int *)context;
}

static void CallbacksRunInPollOnly(whale_client *client) {
  int ran = 0;
  for (int i = 0; i < kMany; ++i) StartPut(client, i, Count, &ran);
  CHECK(whale_put(client, "key", 3, "value", 5, NULL) == WHALE_OK);
  CHECK(ran == 0 && whale_in_flight(client) == kMany);
  size_t finished = 0;
  while (whale_in_flight(client) > 0) finished += whale_poll(client, 1000000);
  CHECK(ran == kMany && finished == kMany);
}

static void ResultsAreTaken(whale_client *client) {
  const whale_result *results[7];
  int numbers[kMany];
  for (int i = 0; i < kMany; ++i) {
    numbers[i] = 0;
    StartPut(client, i, NULL, &numbers[i]);
  }
  size_t taken = 0;
  while (whale_in_flight(client) > 0) {
    const size_t count = whale_take(client, 1000000, results, 7);
    for (size_t i = 0; i < count; ++i) {
      CHECK(results[i]->status == WHALE_OK && results[i]->version > 0);
      ++*(int *)results[i]->context;
    }
    taken += count;
  }
  CHECK(taken == kMany);
  for (int i = 0; i < kMany; ++i) CHECK(numbers[i] == 1);
}

static void KeysAreListed(whale_client *client) {
  int seen[kMany] = {0};
  char cursor[256] = "";
  do {
    whale_result *page = NULL;
    whale_operation list = Operation(WHALE_LIST_KEYS, "many/", cursor);
    list.most_keys = 100;
    CHECK(whale_run(client, &list, &page) == WHALE_OK);
    CHECK(page->key_count <= 100 && page->value_bytes < sizeof(cursor));
    for (size_t i = 0; i < page->key_count; ++i) {
      const whale_key *key = page->keys[i];
      CHECK(key->key_bytes == strlen(key->key));
      CHECK(key->version > 0 && key->value_bytes == key->key_bytes);
      CHECK(key->lifetime_ms == WHALE_TTL_UNKNOWN);
      ++seen[atoi(key->key + strlen("many/"))];
    }
    strcpy(cursor, page->value);
    whale_free(page);
  } while (*cursor != 0);
  for (int i = 0; i < kMany; ++i) CHECK(seen[i] >= 1);
}

static void KeysAreScannedInOrder(whale_client *client) {
  CHECK(whale_put(client, "scan/c", 6, "3", 1, NULL) == WHALE_OK);
  whale_operation put = Operation(WHALE_PUT, "scan/a", "1");
  put.lifetime_ms = 3600000;
  CHECK(whale_run(client, &put, NULL) == WHALE_OK);
  CHECK(whale_put(client, "scan/b", 6, "", 0, NULL) == WHALE_OK);
  whale_operation scan = Operation(WHALE_SCAN, "scan/", "");
  scan.most_keys = 2;
  whale_result *first = NULL;
  CHECK(whale_run(client, &scan, &first) == WHALE_OK && first->key_count == 2);
  CHECK(strcmp(first->keys[0]->key, "scan/a") == 0);
  CHECK(strcmp(first->keys[0]->value, "1") == 0);
  CHECK(strcmp(first->keys[1]->value, "") == 0);
  CHECK(first->keys[0]->lifetime_ms > put.lifetime_ms / 2);
  CHECK(first->keys[0]->expires_unix_ms > first->keys[0]->lifetime_ms);
  CHECK(first->keys[1]->lifetime_ms == 0);
  CHECK(first->keys[1]->expires_unix_ms == 0);
  scan.value = first->value;
  scan.value_bytes = first->value_bytes;
  scan.flags = WHALE_KEYS_ONLY;
  whale_result *last = NULL;
  CHECK(whale_run(client, &scan, &last) == WHALE_OK && last->key_count == 1);
  CHECK(last->keys[0]->value == NULL && last->keys[0]->value_bytes == 1);
  CHECK(last->value_bytes == 0);
  scan.end = "scan/a";
  scan.end_bytes = 6;
  CHECK(whale_run(client, &scan, NULL) == WHALE_INVALID_ARGUMENT);
  CHECK_SAYS("before its start");
  whale_free(first);
  whale_free(last);
}

static void KeysAreCounted(whale_client *client) {
  uint64_t keys = 0;
  char cursor[256] = "";
  do {
    whale_result *page = NULL;
    const whale_operation count = Operation(WHALE_COUNT_KEYS, "many/", cursor);
    CHECK(whale_run(client, &count, &page) == WHALE_OK && page->key_count == 0);
    keys += whale_details_of(page)->keys;
    snprintf(cursor, sizeof(cursor), "%s", page->value);
    whale_free(page);
  } while (*cursor != 0);
  CHECK(keys == kMany);
}

static void *Wake(void *client) {
  whale_wake(client);
  return NULL;
}

static void EventLoopsWork(whale_client *client) {
  int ran = 0;
  StartPut(client, 1, Count, &ran);
  struct pollfd source = {.fd = whale_descriptor(client), .events = POLLIN};
  while (ran == 0) {
    const int64_t most_us = whale_prepare_wait(client);
    poll(&source, 1, (int)((most_us + 999) / 1000));
    whale_poll(client, 0);
  }
  pthread_t waker;
  CHECK(pthread_create(&waker, NULL, Wake, client) == 0);
  do {
    whale_poll(client, 0);
    whale_prepare_wait(client);
  } while (poll(&source, 1, 100) == 0);
  pthread_join(waker, NULL);
}

static void CloseClient(void *context, const whale_result *result) {
  CHECK(result->status == WHALE_OK);
  whale_client **client = context;
  CHECK(whale_put(*client, "inner", 5, "value", 5, NULL) == WHALE_OK);
  whale_close(*client);
  *client = NULL;
}

static void CallbackMayCloseTheClient(void) {
  whale_client *client = Connect();
  StartPut(client, 0, CloseClient, &client);
  while (client != NULL) whale_poll(client, 1000000);

  client = Connect();  // unfinished operations end with it
  for (int i = 0; i < kMany; ++i) StartPut(client, i, CloseClient, &client);
  whale_close(client);
}

static void *Fail(void *client) {
  CHECK(*whale_message() == 0);
  CHECK(whale_put(client, "", 0, "", 0, NULL) == WHALE_INVALID_ARGUMENT);
  CHECK_SAYS("keys have 1 to 4096");
  return NULL;
}

static void MessagesBelongToTheirThread(void) {
  whale_client *client = Connect();
  pthread_t other;
  CHECK(ConnectWith("clutser", "") == WHALE_INVALID_ARGUMENT);
  CHECK(pthread_create(&other, NULL, Fail, client) == 0);
  pthread_join(other, NULL);
  CHECK_SAYS("clutser");
  whale_close(client);
}

enum { kThreads = 32, kIncrements = 20 };

static void *IncrementAndStart(void *client) {
  int64_t last = 0;
  for (int i = 0; i < kIncrements; ++i) {
    int64_t number = 0;
    CHECK(whale_increment(client, "shared", 6, 1, &number) == WHALE_OK);
    CHECK(number > last);
    last = number;
  }
  int ran = 0;
  for (int i = 0; i < 5; ++i) StartPut(client, i, Count, &ran);
  CHECK(whale_in_flight(client) == 5);  // those of this thread
  while (ran < 5) whale_poll(client, 1000000);
  return NULL;
}

static void *WatchUntilShutdown(void *watch) {
  whale_changes *changes = NULL;
  whale_status status;
  while ((status = whale_watch_next(watch, 3600000, &changes)) == WHALE_OK) {
    CHECK(changes->count == 0);
    whale_free_changes(changes);
  }
  CHECK(status == WHALE_CANCELLED);
  return NULL;
}

static void ThreadsShareAClient(void) {
  const char *options[] = {"cluster", cluster, "timeout", "60s",
                           "shared",  "true",  NULL};
  whale_client *client = NULL;
  whale_watch *watch = NULL;
  pthread_t watcher;
  pthread_t threads[kThreads];
  CHECK(whale_connect(options, &client) == WHALE_OK);
  CHECK(whale_watch_open(client, "never", 5, 0, &watch) == WHALE_OK);
  CHECK(pthread_create(&watcher, NULL, WatchUntilShutdown, watch) == 0);
  for (int i = 0; i < kThreads; ++i) {
    CHECK(pthread_create(&threads[i], NULL, IncrementAndStart, client) == 0);
  }
  const pid_t child = fork();
  if (child == 0) {
    _exit(whale_put(client, "child", 5, "", 0, NULL) != WHALE_UNAVAILABLE);
  }
  int code = 1;
  CHECK(waitpid(child, &code, 0) == child && code == 0);
  for (int i = 0; i < kThreads; ++i) pthread_join(threads[i], NULL);
  int64_t sum = 0;
  CHECK(whale_increment(client, "shared", 6, 0, &sum) == WHALE_OK);
  CHECK(sum == (int64_t)kThreads * kIncrements);
  CHECK(whale_delete(client, "shared", 6) == WHALE_OK);

  CHECK(whale_shutdown(client) == WHALE_OK);
  pthread_join(watcher, NULL);
  CHECK(whale_put(client, "late", 4, "", 0, NULL) == WHALE_CANCELLED);
  CHECK_SAYS("closed");
  whale_watch_close(watch);
  whale_close(client);
}

static void CountVolume(void *count, const whale_volume_info *info) {
  *(int *)count += strcmp(info->name, "c") == 0 && info->bytes == 100;
}

static void VolumesWork(void) {
  const char *options[] = {"cluster", cluster, "timeout", "60s", NULL};
  whale_volume *first = NULL;
  whale_volume *second = NULL;
  uint64_t number = 0;
  char bytes[4];
  int count = 0;
  CHECK(whale_volume_open(options, NULL, 0, &first) == WHALE_INVALID_ARGUMENT);
  CHECK(whale_volume_commit(NULL, NULL) == WHALE_INVALID_ARGUMENT);
  CHECK(whale_volume_open(options, "c", 100, &first) == WHALE_OK);
  CHECK(whale_volume_create(options, "c", 100) == WHALE_ALREADY_EXISTS);
  CHECK(whale_volume_write(first, 0, NULL, 1) == WHALE_INVALID_ARGUMENT);
  CHECK(whale_volume_write(first, 97, "abcd", 4) == WHALE_OUT_OF_RANGE);
  CHECK(whale_volume_write(first, 96, "abcd", 4) == WHALE_OK);
  CHECK(whale_volume_zero(first, 97, 1) == WHALE_OK);
  CHECK(whale_volume_commit(first, &number) == WHALE_OK);
  CHECK(whale_volume_wait(first, number) == WHALE_OK);

  CHECK(whale_volume_open(options, "c", 0, &second) == WHALE_OK);
  CHECK(whale_volume_describe(second)->bytes == 100);
  CHECK(whale_volume_read(second, 96, bytes, 4) == WHALE_OK);
  CHECK(memcmp(bytes, "a\0cd", 4) == 0);
  // A read from memory does not notice the new writer, but a transaction does.
  whale_status status = whale_volume_write(first, 0, "late", 4);
  if (status == WHALE_OK) status = whale_volume_commit(first, &number);
  if (status == WHALE_OK) status = whale_volume_wait(first, number);
  CHECK(status == WHALE_ABORTED);
  CHECK(whale_volume_read(first, 0, bytes, 4) == WHALE_ABORTED);
  whale_volume_close(first);
  whale_volume_close(second);
  CHECK(whale_volume_list(options, CountVolume, &count) == WHALE_OK &&
        count == 1);
  CHECK(whale_volume_delete(options, "c") == WHALE_OK);
}

static whale_operation ManyGets(const char *keys, const uint32_t *lengths,
                                size_t count) {
  whale_operation gets = Operation(WHALE_GET_MANY, keys, "");
  gets.key_lengths = lengths;
  gets.key_count = count;
  return gets;
}

static void CheckManyGets(const whale_result *result) {
  CHECK(result->status == WHALE_OK &&
        whale_details_of(result)->read_count == 4);
  const whale_read *reads = whale_details_of(result)->reads;
  CHECK(reads[0].status == WHALE_OK && strcmp(reads[0].value, "one") == 0);
  CHECK(reads[0].version > 0 && reads[0].lifetime_ms > 0 &&
        reads[0].expires_unix_ms / 1000 > time(NULL));
  CHECK(reads[1].status == WHALE_NOT_FOUND && reads[1].value == NULL);
  CHECK(reads[2].status == WHALE_INVALID_ARGUMENT && *reads[2].message != 0);
  CHECK(reads[3].value_bytes == 3 && *reads[3].message == 0);
}

static void ManyGetsAreBounded(whale_client *client) {
  static char large[1 << 20];
  CHECK(whale_put(client, "L", 1, large, sizeof(large), NULL) == WHALE_OK);
  uint32_t ones[20];
  for (size_t i = 0; i < 20; ++i) ones[i] = 1;
  const whale_operation gets = ManyGets("LLLLLLLLLLLLLLLLLLLL", ones, 20);
  whale_result *result = NULL;
  CHECK(whale_run(client, &gets, &result) == WHALE_OK);
  size_t found = 0, left_out = 0;
  for (size_t i = 0; i < 20; ++i) {
    const whale_read *one = &whale_details_of(result)->reads[i];
    found += one->status == WHALE_OK && one->value_bytes == sizeof(large);
    left_out += one->status == WHALE_OUT_OF_RANGE;
  }
  CHECK(found == 16 && left_out == 4);
  whale_free(result);
}

static void ManyGetsAreOneOperation(const char *shared) {
  const char *options[] = {"cluster", cluster, "timeout", "60s",
                           "shared",  shared,  NULL};
  whale_client *client = NULL;
  CHECK(whale_connect(options, &client) == WHALE_OK);
  whale_operation put = Operation(WHALE_PUT, "m1", "one");
  put.lifetime_ms = 3600000;
  CHECK(whale_run(client, &put, NULL) == WHALE_OK);
  const uint32_t lengths[] = {2, 6, 0, 2};
  const whale_operation gets = ManyGets("m1m-nonem1", lengths, 4);
  whale_result *result = NULL;
  CHECK(whale_run(client, &gets, &result) == WHALE_OK);
  CheckManyGets(result);
  whale_free(result);

  char kept = 0, canceled = 0;
  CHECK(whale_start(client, &gets, NULL, &canceled) == WHALE_OK);
  CHECK(whale_start(client, &gets, NULL, &kept) == WHALE_OK);
  CHECK(whale_in_flight(client) == 2);
  whale_cancel(client, &canceled);
  while (whale_in_flight(client) > 0) {
    const whale_result *taken = NULL;
    if (whale_take(client, 100000, &taken, 1) == 0) continue;
    if (taken->context == &kept) CheckManyGets(taken);
    CHECK(taken->context == &kept || taken->status == WHALE_CANCELLED);
  }

  const whale_operation none = ManyGets("", NULL, 0);
  CHECK(whale_run(client, &none, NULL) == WHALE_OK);
  const whale_operation wrong[] = {
      ManyGets("m1", lengths, 2), ManyGets("m1", NULL, 1),
      ManyGets("m1", NULL, 0), ManyGets("m1", lengths, 1025)};
  for (size_t i = 0; i < sizeof(wrong) / sizeof(*wrong); ++i) {
    CHECK(whale_run(client, &wrong[i], NULL) == WHALE_INVALID_ARGUMENT);
  }
  ManyGetsAreBounded(client);
  CHECK(whale_start(client, &gets, NULL, NULL) == WHALE_OK);
  whale_close(client);  // drops it
}

static whale_operation ManyWrites(uint32_t type, const char *keys,
                                  const char *values) {
  static const uint32_t key_lengths[] = {4, 4}, value_lengths[] = {1, 2};
  whale_operation writes = Operation(type, keys, values);
  writes.key_lengths = key_lengths;
  writes.key_count = 2;
  if (type == WHALE_PUT_MANY) writes.value_lengths = value_lengths;
  return writes;
}

static void TransactionGetsManyKeys(whale_client *client) {
  const uint32_t lengths[] = {4, 4};
  whale_transaction *transaction = whale_transaction_begin(client);
  whale_result *result = NULL;
  CHECK(whale_transaction_get_many(transaction, "{w}2{w}3", NULL, 2, &result) ==
        WHALE_INVALID_ARGUMENT);
  CHECK(whale_transaction_get_many(transaction, "{w}2{w}3", lengths, 2,
                                   &result) == WHALE_OK);
  const whale_read *reads = whale_details_of(result)->reads;
  CHECK(strcmp(reads[0].value, "bc") == 0 &&
        reads[1].status == WHALE_NOT_FOUND);
  whale_free(result);
  CHECK(whale_put(client, "{w}2", 4, "new", 3, NULL) == WHALE_OK);
  CHECK(whale_transaction_commit(transaction, 0, NULL) ==
        WHALE_FAILED_PRECONDITION);
  whale_transaction_free(transaction);
}

static void ManyWritesAreOneOperation(const char *shared) {
  const char *options[] = {"cluster", cluster, "timeout", "60s",
                           "shared",  shared,  NULL};
  whale_client *client = NULL;
  CHECK(whale_connect(options, &client) == WHALE_OK);
  whale_operation puts = ManyWrites(WHALE_PUT_MANY, "{w}1{w}2", "abc");
  whale_result *result = NULL;
  CHECK(whale_run(client, &puts, &result) == WHALE_OK);
  CHECK(whale_details_of(result)->versions[1] > 0 && Has(client, "{w}1", "a"));
  whale_free(result);
  TransactionGetsManyKeys(client);

  char keys[] = "{w}1{w}3";
  const whale_operation deletes = ManyWrites(WHALE_DELETE_MANY, keys, "");
  CHECK(whale_start(client, &deletes, NULL, NULL) == WHALE_OK);
  memset(keys, 0, sizeof(keys));
  CHECK(whale_in_flight(client) == 1);
  const whale_result *taken = NULL;
  while (whale_take(client, 100000, &taken, 1) == 0) {
  }
  const whale_written *writes = whale_details_of(taken)->writes;
  CHECK(taken->status == WHALE_OK && writes[0].status == WHALE_OK &&
        writes[1].status == WHALE_NOT_FOUND);

  whale_operation wrong[] = {ManyWrites(WHALE_PUT_MANY, "{w}1{w}1", "abc"),
                             ManyWrites(WHALE_PUT_MANY, "{w}1{w}2", "ab"),
                             ManyWrites(WHALE_DELETE_MANY, "{w}1{w}2", "abc"),
                             puts, puts};
  wrong[3].value_lengths = NULL;
  wrong[4].flags = WHALE_IF_ABSENT;
  for (size_t i = 0; i < sizeof(wrong) / sizeof(*wrong); ++i) {
    CHECK(whale_run(client, &wrong[i], &result) == WHALE_INVALID_ARGUMENT);
    CHECK(result == NULL);
  }
  CHECK(whale_start(client, &puts, NULL, NULL) == WHALE_OK);
  puts.flags = WHALE_WITH_TIMEOUT;
  puts.timeout_ms = -1;
  CHECK(whale_run(client, &puts, &result) == WHALE_UNAVAILABLE);
  CHECK(whale_details_of(result)->writes[1].outcome ==
        WHALE_OUTCOME_NOT_APPLIED);
  whale_free(result);
  whale_close(client);  // may drop the one that was started
}

// The program must not see the libraries that the library uses.
static void LibrariesInsideStayInside(void) {
  const char *names[] = {"grpc_init", "_ZN4grpc7ChannelD1Ev",
                         "_ZN6google8protobuf8internal13VerifyVersionEiiPKc"};
  for (size_t i = 0; i < sizeof(names) / sizeof(*names); ++i) {
    CHECK(dlsym(RTLD_DEFAULT, names[i]) == NULL);
  }
}

int main(int argc, char **argv) {
  if (argc < 2) {
    fprintf(stderr, "usage: %s HOST:PORT\n", argv[0]);
    return 2;
  }
  cluster = argv[1];
  CHECK(*whale_message() == 0 && *whale_version() != 0);
  CallsWithoutClientAreRefused();
  BadOptionsAreRefused();
  whale_client *client = Connect();
  // other_grpc.c has such symbols.
  if (getenv("LD_PRELOAD") == NULL) LibrariesInsideStayInside();
  BadOperationsAreRefused(client);
  LaterProgramsWorkUnlessTheyUseNewMembers(client);
  OperationsHaveTheirOwnTimeouts(client);
  IfAbsentSaysThatTheKeyExists(client);
  ValuesHaveAnyBytes(client);
  EveryOperationWorks(client);
  BadMutationsAreRefused(client);
  UpdatesWork(client);
  ConditionsAndOldValuesWork(client);
  PiecesArePutFromRegisteredMemory(client);
  ChangesAreRead(client);
  CallbacksRunInPollOnly(client);
  ResultsAreTaken(client);
  KeysAreListed(client);
  KeysAreCounted(client);
  KeysAreScannedInOrder(client);
  EventLoopsWork(client);
  whale_close(client);
  CallbackMayCloseTheClient();
  MessagesBelongToTheirThread();
  ThreadsShareAClient();
  ManyGetsAreOneOperation("false");
  ManyGetsAreOneOperation("true");
  ManyWritesAreOneOperation("false");
  ManyWritesAreOneOperation("true");
  VolumesWork();
  puts("all passed");
  return 0;
}
