# Clang's builds with sanitizers or planted bugs run each test about once, so
# compiling takes longer than running. Only the libraries in which tests spend their
# time are optimized. All other targets use a precompiled header instead.
set(whale_optimized_libraries
  whale_chain whale_checkers whale_client_core whale_common whale_control_core whale_fabric
  whale_logstore whale_metadata_mcast whale_node whale_pmem whale_primary whale_proto
  whale_replica whale_sim whale_tickets)
if(WHALE_SANITIZE MATCHES thread)
  set(whale_optimized_libraries whale_fabric)
endif()

# Clang refuses a precompiled header that was made with other such flags.
set(whale_unoptimized_flags -O0 -fPIC -fvisibility=default)
set(whale_pch ${PROJECT_BINARY_DIR}/precompiled.pch)

# The header is made without ccache, because it contains absolute paths. For the
# same reason, ccache hashes its preprocessed text (NAME.sum) instead of itself.
function(whale_precompile_header)
  string(TOUPPER ${CMAKE_BUILD_TYPE} type)
  separate_arguments(flags UNIX_COMMAND "${CMAKE_CXX_FLAGS} ${CMAKE_CXX_FLAGS_${type}}")
  set(header ${PROJECT_SOURCE_DIR}/cmake/precompiled.h)
  set(compile ${CMAKE_CXX_COMPILER} -std=c++20 ${flags} ${whale_sanitizer_flags}
    ${whale_unoptimized_flags} -DGTEST_HAS_PTHREAD=1 -x c++-header ${header})
  add_custom_command(OUTPUT ${whale_pch} ${whale_pch}.sum
    COMMAND ${compile} -fpch-instantiate-templates -MD -MF ${whale_pch}.d -o ${whale_pch}
    COMMAND ${compile} -E -P -o ${whale_pch}.sum
    DEPENDS ${header} DEPFILE ${whale_pch}.d VERBATIM)
  add_custom_target(whale_precompiled_header DEPENDS ${whale_pch})
endfunction()

function(whale_tune_targets)
  whale_compiled_targets(targets ${PROJECT_SOURCE_DIR})
  foreach(target IN LISTS targets)
    get_target_property(type ${target} TYPE)
    if(target IN_LIST whale_optimized_libraries)
      target_compile_options(${target} PRIVATE -O1)
    else()
      target_compile_options(${target} PRIVATE ${whale_unoptimized_flags}
        "$<$<COMPILE_LANGUAGE:CXX>:SHELL:-include-pch '${whale_pch}'>")
      add_dependencies(${target} whale_precompiled_header)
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
whale_let_ccache_use_precompiled_headers()
if(CCACHE)
  # Clang is faster with its heap in huge pages.
  list(INSERT CMAKE_CXX_COMPILER_LAUNCHER 3 GLIBC_TUNABLES=glibc.malloc.hugetlb=1)
endif()
whale_precompile_header()
cmake_language(DEFER CALL whale_tune_targets)
