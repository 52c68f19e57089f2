# All readers and writers against all events, on real processes. A program with a
# sanitizer does not load the library of the Python package.
if(NOT WHALE_SANITIZE)
  add_test(NAME crossing_test
    COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/crossing_test.py $<TARGET_FILE:whale>)
  set_tests_properties(crossing_test PROPERTIES LABELS process TIMEOUT 1200 COST 60)
  add_test(NAME aged_test COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/aged_test.py $<TARGET_FILE:whale>)
  set_tests_properties(aged_test PROPERTIES LABELS process TIMEOUT 1200 COST 40)
endif()
