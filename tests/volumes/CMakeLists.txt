# The library and the commands of volumes, on clusters of real processes.
whale_program(volume_test_writer SOURCES writer_process.cc DEPS whale_volume)
whale_program(volume_process_tests SOURCES commands_test.cc kills_test.cc library_test.cc refusals_test.cc
  DEPS whale_volume whale_process_fixture whale_test_main)
add_dependencies(volume_process_tests volume_test_writer)
# The fixture finds the other programs from there.
set_target_properties(volume_process_tests PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/tests)
whale_test_suites(volume_process_tests LABEL process)

# Only in tests/full.sh.
add_test(NAME volume_kills_100 COMMAND volume_process_tests --gtest_filter=VolumeKills.*)
set_tests_properties(volume_kills_100 PROPERTIES LABELS long TIMEOUT 3600 ENVIRONMENT VOLUME_TEST_KILLS=100)
