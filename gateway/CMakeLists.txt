# The gateway for clients of Redis. The first library needs no cluster, and is
# what tests and the fuzzer use.
find_package(OpenSSL REQUIRED COMPONENTS Crypto)
pkg_check_modules(LUA REQUIRED IMPORTED_TARGET GLOBAL lua5.1-cjson lua5.1-bitop lua5.1)
# The encoding of hashes and sets, which `whale load` also writes.
whale_library(whale_collection SOURCES collection.cc DEPS whale_common absl::flat_hash_map)
whale_library(whale_gateway_commands
  SOURCES arguments.cc call.cc keyspace.cc dispatch.cc entry.cc glob.cc lifetime_arguments.cc
          mutation.cc numbers.cc reply.cc reply_queue.cc request_parser.cc scan_cursor.cc
          peers.cc readiness.cc script_scans.cc sentinel_addresses.cc shared_scripts.cc commands/sentinel.cc
          script_cache.cc session.cc slow_log.cc stats.cc transaction.cc words.cc
          fetch_budget.cc get_run.cc mget_reads.cc key_order.cc slow_calls.cc exec/command_step.cc exec/attempt_limits.cc
          exec/attempt.cc exec/draft.cc exec/draft_keys.cc exec/executor.cc exec/key_by_key.cc
          exec/deadlines.cc exec/key_lists.cc exec/key_queues.cc exec/overload.cc exec/step.cc
          lua/context.cc lua/conversions.cc lua/interpreter.cc lua/json.cc lua/libraries.cc lua/pattern_trial.cc
          lua/redis_library.cc lua/sandbox.cc
          commands/bitmaps.cc commands/connection.cc commands/copies.cc commands/counters.cc commands/fanout.cc
          commands/diagnostics.cc commands/info.cc commands/introspection.cc commands/keys.cc commands/lifetimes.cc
          commands/listing.cc commands/missing_types.cc commands/scripts.cc commands/several_keys.cc
          commands/collections.cc commands/hashes.cc commands/sets.cc commands/several_sets.cc
          commands/sort.cc commands/strings.cc commands/table.cc commands/transactions.cc
  DEPS whale_collection whale_client_core whale_common OpenSSL::Crypto PkgConfig::LUA absl::any_invocable absl::function_ref
       absl::flat_hash_map absl::flat_hash_set absl::inlined_vector
       absl::random_random absl::status absl::statusor absl::str_format absl::strings absl::time)

whale_library(whale_gateway
  SOURCES accounts.cc connection.cc gateway.cc monitor.cc peer_link.cc peer_watch.cc probes.cc worker.cc
  DEPS whale_gateway_commands whale_client whale_control_rpc whale_fabric)

whale_test(gateway_tests
  SOURCES collections_test.cc commands_test.cc databases_test.cc diagnostics_test.cc groups_test.cc
          lua/pattern_trial_test.cc request_parser_test.cc scripts_test.cc
          peers_test.cc readiness_test.cc retries_test.cc script_scans_test.cc
          sentinel_test.cc shared_scripts_test.cc
          overload_test.cc session_test.cc text_test.cc transactions_test.cc
          deadline_test.cc fetch_budget_test.cc get_run_test.cc
  DEPS whale_gateway_commands)
whale_test(gateway_property_test
  SOURCES property_test.cc testing/collections_model.cc
          testing/random_pipelines.cc testing/redis_model.cc testing/sequential_order.cc
  DEPS whale_gateway_commands)
