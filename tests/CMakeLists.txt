# What spans folders. Label `process`: whole clusters of real processes.
if(NOT WHALE_BUILD_TESTS OR NOT TARGET whale OR NOT TARGET whale_client)
  return()
endif()

# Clients that speak to a server by hand, and lie.
whale_library(whale_lies SOURCES lies/lies.cc lies/raw_client.cc
  DEPS whale_fabric whale_tickets whale_proto whale_common)
whale_test(lies_test SOURCES lies/lies_test.cc
  DEPS whale_lies whale_node whale_fabric whale_logstore whale_pmem whale_common)

add_executable(process_test_client
  process/client_process.cc process/final_reads.cc process/history_file.cc
  process/processes.cc)
target_link_libraries(process_test_client
  PRIVATE whale_client whale_checkers whale_common)
add_executable(process_test_check_histories
  process/check_histories.cc process/history_file.cc process/processes.cc)
target_link_libraries(process_test_check_histories
  PRIVATE whale_checkers whale_common)
add_executable(process_test_hostile_client process/hostile_client.cc)
target_link_libraries(process_test_hostile_client
  PRIVATE whale_client whale_common)
add_executable(process_test_liar process/liar.cc)
target_link_libraries(process_test_liar PRIVATE whale_lies whale_control_rpc whale_common)

# The `whale` of a release that does not exist yet.
add_executable(process_test_next_whale process/next_whale.cc)
target_link_libraries(process_test_next_whale PRIVATE whale_commands)

whale_library(whale_process_fixture
  SOURCES process/cluster_fixture.cc process/reserved_ports.cc process/etcd_cluster.cc process/final_reads.cc
          process/history_file.cc process/load.cc process/processes.cc
          process/ycsb_load.cc
  DEPS whale_bench_ycsb whale_client whale_checkers whale_logstore whale_pmem whale_common
       GTest::gtest GTest::gmock)
add_dependencies(whale_process_fixture
  whale process_test_client process_test_hostile_client process_test_liar
  process_test_next_whale)

# One program; CTest runs its suites one by one.
whale_program(process_tests
  SOURCES process/admin_test.cc process/backup_test.cc process/bad_pool_test.cc process/cache_test.cc
          process/cleaning_test.cc process/crash_test.cc process/edges_test.cc
          process/failover_test.cc process/liars_test.cc process/linearizability_test.cc
          process/lifetime_test.cc process/list_test.cc process/long_life_test.cc process/real_input_test.cc process/update_test.cc
          process/upgrade_test.cc
          process/ycsb_failover_test.cc
  DEPS whale_process_fixture GTest::gtest_main)
target_compile_options(process_tests PRIVATE -O1)
function(whale_process_test name suites)
  add_test(NAME process_${name} COMMAND process_tests --gtest_filter=${suites})
  set_tests_properties(process_${name} PROPERTIES TIMEOUT 600 LABELS process)
endfunction()
whale_process_test(linearizability *LinearizabilityTest.*)
whale_process_test(lifetime Lifetime.*)
whale_process_test(cache Cache.*)
whale_process_test(cleaning CleaningTest.*)
whale_process_test(update Update.*)
whale_process_test(upgrade Upgrade.*)
whale_process_test(list ListTest.*)
whale_process_test(backup BackupTest.*)
whale_process_test(crash CrashTest.*:*CrashOfAllTest.*)
whale_process_test(edges EdgesTest.*:*HostileClientTest.*)
whale_process_test(liars LiarsTest.*)
whale_process_test(failover Failover.*)
whale_process_test(ycsb_failover YcsbFailover.*)
whale_process_test(admin Admin.*)
whale_process_test(long_life LongLife.*)
whale_process_test(real_input RealInputTest.*)
whale_process_test(bad_pool BadPoolTest.*)
# The longest begin first.
set_tests_properties(process_bad_pool PROPERTIES COST 120)
set_tests_properties(process_failover process_edges PROPERTIES COST 80)

foreach(test cli_input_test cli_signals_test cli_test workers_test zones_test)
  add_test(NAME ${test}
    COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/process/${test}.sh $<TARGET_FILE:whale>)
  set_tests_properties(${test} PROPERTIES LABELS process TIMEOUT 300)
endforeach()
add_test(NAME source_rules_test
  COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/source_rules.sh)
set_tests_properties(source_rules_test PROPERTIES LABELS unit)
add_test(NAME tls_test
  COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/process/tls_test.sh $<TARGET_FILE:whale>)
add_test(NAME local_users_test
  COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/process/local_users_test.sh $<TARGET_FILE:whale>)
add_test(NAME hosts_test
  COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/process/hosts_test.sh $<TARGET_FILE:whale>)
add_test(NAME any_host_test
  COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/process/any_host_test.sh $<TARGET_FILE:whale>)
foreach(test client_address_test compose_test kubernetes_test units_test)
  add_test(NAME ${test}
    COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/process/${test}.sh $<TARGET_FILE:whale>)
  set_tests_properties(${test} PROPERTIES LABELS process TIMEOUT 300 SKIP_RETURN_CODE 77)
endforeach()
add_test(NAME kubernetes_schema_test
  COMMAND ${PROJECT_SOURCE_DIR}/deploy/kubernetes/check.sh ${PROJECT_BINARY_DIR}/kubernetes-models)
set_tests_properties(kubernetes_schema_test PROPERTIES LABELS unit SKIP_RETURN_CODE 77)
add_test(NAME page_test
  COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/process/page_test.sh $<TARGET_FILE:whale>)
add_test(NAME deploy_metrics_test
  COMMAND ${PROJECT_SOURCE_DIR}/deploy/check_metrics.sh $<TARGET_FILE:whale>)
set_tests_properties(tls_test local_users_test hosts_test any_host_test page_test deploy_metrics_test
  PROPERTIES
  LABELS process TIMEOUT 300)
set_tests_properties(any_host_test PROPERTIES COST 50)
set_tests_properties(local_users_test hosts_test any_host_test page_test PROPERTIES SKIP_RETURN_CODE 77)
add_test(NAME bad_network_test
  COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/process/bad_network_test.sh $<TARGET_FILE:whale>
    $<TARGET_FILE:process_test_client> $<TARGET_FILE:process_test_check_histories>)
set_tests_properties(bad_network_test PROPERTIES
  LABELS process TIMEOUT 300 COST 60 SKIP_RETURN_CODE 77)
add_test(NAME redis_test
  COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/process/redis_test.py $<TARGET_FILE:whale>
    $<TARGET_FILE:process_test_check_histories>)
set_tests_properties(redis_test PROPERTIES LABELS process TIMEOUT 600)

# Clients in other languages. A program with a sanitizer does not load their
# library.
if(NOT WHALE_SANITIZE)
  enable_language(C)
  add_executable(process_test_c_client process/c_client.c)
  target_link_libraries(process_test_c_client PRIVATE whale_c Threads::Threads)
  set_target_properties(process_test_c_client PROPERTIES C_STANDARD 11 C_EXTENSIONS OFF)
  target_compile_options(process_test_c_client PRIVATE -Wpedantic -Werror)
  add_library(process_test_other_grpc MODULE process/other_grpc.c)
  add_library(process_test_cpp_sdk MODULE process/cpp_sdk.cc)
  target_link_libraries(process_test_cpp_sdk PRIVATE whale_client)
  add_test(NAME c_client_test
    COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/process/c_client_test.sh $<TARGET_FILE:whale>
      $<TARGET_FILE:process_test_c_client> $<TARGET_FILE:whale_c> $<TARGET_FILE:process_test_other_grpc>
      $<TARGET_FILE:process_test_cpp_sdk>)
  add_test(NAME python_test
    COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/process/python_test.py $<TARGET_FILE:whale>)
  set_tests_properties(python_test PROPERTIES ENVIRONMENT
    "LD_LIBRARY_PATH=$<TARGET_FILE_DIR:whale_c>;PYTHONPATH=${PROJECT_SOURCE_DIR}/client/python;PYTHONDONTWRITEBYTECODE=1")
  set_tests_properties(c_client_test python_test PROPERTIES LABELS process TIMEOUT 300)
endif()
