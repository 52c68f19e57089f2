# Clang's builds with sanitizers or planted bugs run each test about once, so
# compiling takes longer than running. Only the libraries in which tests spend their
# time are optimized.
set(whale_optimized_libraries
  whale_chain whale_checkers whale_client_core whale_common whale_control_core whale_fabric
  whale_logstore whale_metadata_mcast whale_node whale_pmem whale_primary whale_proto
  whale_linearizability whale_replica whale_sim whale_tickets)
if(WHALE_SANITIZE MATCHES thread)
  set(whale_optimized_libraries whale_fabric)
elseif(WHALE_PLANTED_BUGS)
  list(APPEND whale_optimized_libraries whale_sim_cluster)
endif()

function(whale_tune_targets)
  whale_compiled_targets(targets ${PROJECT_SOURCE_DIR})
  foreach(target IN LISTS targets)
    get_target_property(type ${target} TYPE)
    if(target IN_LIST whale_optimized_libraries)
      whale_use_precompiled(${target} optimized)
    elseif(NOT type STREQUAL SHARED_LIBRARY)  # libwhale.so.0 is built without exceptions
      whale_use_precompiled(${target} unoptimized)
    endif()
    # Enough to guide a fuzzer, and cheap enough for tests to share the libraries.
    if(whale_fuzzers_share_build AND (type STREQUAL STATIC_LIBRARY OR target MATCHES "_fuzz$"))
      target_compile_options(${target} PRIVATE -fsanitize-coverage=inline-8bit-counters,pc-table)
    endif()
  endforeach()
endfunction()

if(WHALE_SANITIZE MATCHES address)
  set(whale_fuzzers_share_build ON)
endif()
include(${CMAKE_CURRENT_LIST_DIR}/precompile.cmake)
whale_precompile(optimized ${CMAKE_CXX_COMPILER} -O1 -fPIC -fvisibility=default)
whale_precompile(unoptimized ${CMAKE_CXX_COMPILER} -O0 -fPIC -fvisibility=default -DGTEST_HAS_PTHREAD=1)
cmake_language(DEFER CALL whale_tune_targets)
