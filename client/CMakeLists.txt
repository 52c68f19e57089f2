# The core needs no gRPC and no particular fabric: the simulator runs it, too.
whale_library(whale_client_core
  SOURCES buffer_waits.cc credit_queue.cc readers/shared_reads.cc
          batch_request.cc buffers.cc connections.cc core.cc key_list.cc log_part.cc messages.cc program_memory.cc replies.cc requests.cc
          readers/scan_merge.cc scans.cc sessions.cc types.cc
          readers/changes.cc readers/feed_follower.cc readers/list_walk.cc readers/watch_filter.cc readers/watcher.cc
          get_bundler.cc gets.cc home_reads.cc
          attempts.cc call.cc cluster_view.cc dispatcher.cc map_updates.cc operations.cc router.cc submitter.cc
          lock/free_signal.cc lock/lock_core.cc lock/lock_waits.cc lock/locker.cc readers/watch_position.cc
          readers/prefix_mirror.cc readers/watcher_mirror.cc
          outcome_payload.cc rollback/footprint.cc
  DEPS whale_tickets whale_common whale_proto whale_fabric absl::any_invocable absl::flat_hash_map
       absl::cleanup absl::cord absl::flat_hash_set absl::function_ref absl::statusor absl::time)
target_include_directories(whale_client_core PUBLIC
  $<BUILD_INTERFACE:${CMAKE_CURRENT_SOURCE_DIR}/include> $<INSTALL_INTERFACE:include>)

# How threads share a client. It needs no gRPC, so the thread sanitizer can test it.
whale_library(whale_client_sharing SOURCES shared/bells.cc shared/combiner.cc shared/forks.cc shared/keeper.cc
  DEPS whale_common absl::any_invocable absl::status)
whale_test(client_sharing_tests SOURCES shared/combiner_test.cc DEPS whale_client_sharing)

whale_library(whale_client
  SOURCES conversions.cc coordinator_link.cc grpc_use.cc internals.cc sdk.cc sdk_changes.cc sdk_connect.cc sdk_impl.cc sdk_scans.cc
          own_ips.cc
          map_pool.cc sdk_watch.cc sdk_writes.cc shared/shared_client.cc transaction.cc version_watch.cc
          lock/client_lock.cc sdk_lock.cc transact.cc
  DEPS whale_client_core whale_client_sharing whale_control_rpc whale_fabric absl::any_invocable
       absl::cord absl::status absl::statusor absl::strings absl::time)
target_compile_features(whale_client PUBLIC cxx_std_20)
add_library(whale::client ALIAS whale_client)

# The example as a user would build it (example/CMakeLists.txt), here in-tree.
if(PROJECT_IS_TOP_LEVEL)
  add_executable(whale_example example/main.cc)
  target_link_libraries(whale_example PRIVATE whale::client)
  foreach(name transfer watch event_loop)
    add_executable(whale_example_${name} example/${name}.cc)
    target_link_libraries(whale_example_${name} PRIVATE whale::client)
  endforeach()
endif()

include(install.cmake)
add_subdirectory(c)
add_subdirectory(python)
if(PROJECT_IS_TOP_LEVEL)
  add_subdirectory(java)
endif()

if(WHALE_BUILD_TESTS)
  whale_library(whale_client_testing
    SOURCES testing/core_fixture.cc testing/fake_server.cc
    DEPS whale_client_core GTest::gtest)
  whale_test(client_core_tests
    SOURCES buffers_test.cc core_test.cc gathering_test.cc hostile_test.cc key_list_test.cc log_part_test.cc retries_test.cc sessions_test.cc
            readers/scan_merge_test.cc rollback/footprint_test.cc scans_test.cc tickets_test.cc
            get_bundler_test.cc home_reads_test.cc random_life_test.cc
            abandoning_test.cc credit_queue_test.cc readers/list_walk_test.cc readers/prefix_mirror_test.cc
            lock/lock_core_test.cc readers/watch_position_test.cc
    DEPS whale_client_testing whale_logstore)
  whale_test(client_sdk_test SOURCES map_pool_test.cc sdk_test.cc DEPS whale_client)
  add_test(NAME client_languages_test COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/languages_test.py)
  set_tests_properties(client_languages_test PROPERTIES LABELS unit)
endif()
