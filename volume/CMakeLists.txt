# The core is pure, so the simulator runs it, too.
whale_library(whale_volume_core
  SOURCES core/access.cc core/census.cc core/data_map.cc core/exporter.cc core/extents.cc core/folder.cc
          core/head.cc core/journal.cc core/layout.cc core/lookup.cc core/reader.cc core/record.cc
          core/standby.cc core/takeover.cc
  DEPS whale_common absl::any_invocable absl::btree absl::flat_hash_map absl::flat_hash_set absl::function_ref
       absl::status absl::statusor absl::strings)
whale_test(volume_core_tests
  SOURCES core/copies_test.cc core/formats_test.cc core/protocol_test.cc core/standby_test.cc core/thin_test.cc
  DEPS whale_volume_core)

whale_test(volume_loans_test SOURCES core/loans_test.cc DEPS whale_volume_core)

# whale::volume, for whale/volume.h.
whale_library(whale_volume
  SOURCES catalog.cc export.cc import.cc old_pages.cc open_writer.cc page_directory.cc poller.cc
          sdk_store.cc session.cc turns.cc unfinished.cc volume.cc writer.cc
  DEPS whale_volume_core whale_client Threads::Threads)
target_include_directories(whale_volume PUBLIC
  $<BUILD_INTERFACE:${CMAKE_CURRENT_SOURCE_DIR}/include> $<INSTALL_INTERFACE:include>)
add_library(whale::volume ALIAS whale_volume)

# They are part of the SDK's package, and of shared libraries (client/install.cmake).
set_target_properties(whale_volume whale_volume_core PROPERTIES
  POSITION_INDEPENDENT_CODE ON CXX_VISIBILITY_PRESET hidden VISIBILITY_INLINES_HIDDEN ON)
set_target_properties(whale_volume PROPERTIES EXPORT_NAME volume)
install(TARGETS whale_volume whale_volume_core EXPORT whaleTargets ARCHIVE DESTINATION ${CMAKE_INSTALL_LIBDIR})
install(DIRECTORY include/whale DESTINATION ${CMAKE_INSTALL_INCLUDEDIR})

if(PROJECT_IS_TOP_LEVEL)
  add_executable(whale_volume_example example/main.cc)
  target_link_libraries(whale_volume_example PRIVATE whale::volume)
endif()

# What is built on volumes.
if(WHALE_BUILD_SERVER)
  foreach(use handover nbd pmem vm)
    if(EXISTS ${CMAKE_CURRENT_SOURCE_DIR}/${use}/CMakeLists.txt)
      add_subdirectory(${use})
    endif()
  endforeach()
endif()
