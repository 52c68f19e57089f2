# The Python package, for Python 3.7 and later. It uses the C library by ctypes,
# so nothing is compiled.
install(DIRECTORY whale DESTINATION lib/python3/dist-packages
  FILES_MATCHING PATTERN "*.py" PATTERN "py.typed" PATTERN "__pycache__" EXCLUDE)

if(WHALE_BUILD_TESTS)
  add_test(NAME python_imports_test COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/imports_test.py)
  set_tests_properties(python_imports_test PROPERTIES LABELS unit)
endif()
