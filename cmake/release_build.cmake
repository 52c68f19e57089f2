# Makes the release build quick. GCC compiles the data path, with -O2. Clang compiles
# the rest, because it gains more from precompiled headers.
# Code that runs once per report or command gets -O1. Glue, tests and examples get -O0.
#
# CMake has one compiler per build, so ccache makes the switch. Without ccache or
# clang, with compiler flags of the user's, or with -DWHALE_CLANG=OFF, GCC compiles everything.
set(whale_data_path_directories
  "^(chain|client|common|fabric|gateway|logstore|metadata_mcast|node|pmem|primary|replica|tickets)$")
set(whale_cold_directories "^(control|daemon|proto|tools|sim/crossing|sim/volumes)(/|$)")
set(whale_test_directories "^(tests|tools/reference)(/|$)")
# Loads and dumps spend their time there.
set(whale_warm_targets whale_tools_records)
# Parts of `whale` that parse flags, or make a few calls and wait for them.
set(whale_glue_targets whale_commands whale_control_store whale_tools_options)
set(whale_unoptimized_targets
  whale_example_event_loop whale_example_transfer whale_example_watch
  whale_control_testing whale_example whale_fabric_hostile whale_scale
  whale_shm_test_support whale_sim_program whale_tcp_test_certificates whale_volume_example)

function(whale_compile_with_clang target header)
  if(NOT whale_uses_clang)
    return()
  endif()
  set(launcher ${CMAKE_CXX_COMPILER_LAUNCHER})
  list(INSERT launcher 3 CCACHE_COMPILER=${WHALE_CLANG} CCACHE_COMPILERTYPE=clang)
  set_target_properties(${target} PROPERTIES CXX_COMPILER_LAUNCHER "${launcher}")
  whale_use_precompiled(${target} ${header})
endfunction()

function(whale_tune_release)
  whale_compiled_targets(targets ${PROJECT_SOURCE_DIR})
  set(shipped)
  whale_link_closure(whale shipped)
  foreach(target IN LISTS targets)
    get_target_property(directory ${target} SOURCE_DIR)
    file(RELATIVE_PATH directory ${PROJECT_SOURCE_DIR} ${directory})
    get_target_property(libraries ${target} LINK_LIBRARIES)
    get_target_property(type ${target} TYPE)
    if(type MATCHES "MODULE|SHARED")
      # Other programs load them, so they get no header that they do not include.
      continue()
    elseif(libraries MATCHES "whale_test_main|GTest::" OR directory MATCHES ${whale_test_directories}
        OR target IN_LIST whale_unoptimized_targets)
      if(target IN_LIST shipped)
        message(FATAL_ERROR "${target} is part of whale, and must be optimized or be in "
          "whale_glue_targets: otherwise all other code may call its slow copies of templates")
      endif()
      whale_compile_with_clang(${target} tests)
      target_compile_options(${target} PRIVATE $<$<COMPILE_LANGUAGE:CXX>:-O0>)
    elseif(directory MATCHES ${whale_data_path_directories} OR target IN_LIST whale_link_time_programs)
      # Fewer garbage collections save a tenth of the time.
      target_compile_options(${target} PRIVATE --param=ggc-min-heapsize=524288)
    elseif(target IN_LIST whale_glue_targets)
      whale_compile_with_clang(${target} glue)
      target_compile_options(${target} PRIVATE $<$<COMPILE_LANGUAGE:CXX>:-O0>)
    else()
      whale_compile_with_clang(${target} product)
      if(directory MATCHES ${whale_cold_directories} AND NOT target IN_LIST whale_warm_targets)
        target_compile_options(${target} PRIVATE -O1)
      endif()
    endif()
  endforeach()
  # The linker keeps the first copy of each template, so glue comes last.
  # bench/instructions.sh fails if a dump calls its copies.
  list(REMOVE_ITEM shipped whale ${whale_glue_targets})
  foreach(library IN LISTS whale_warm_targets shipped)
    get_target_property(type ${library} TYPE)
    if(type STREQUAL STATIC_LIBRARY)
      whale_link_first(whale $<TARGET_FILE:${library}>)
    endif()
  endforeach()
endfunction()

find_program(WHALE_CLANG clang++ DOC "Compiles what is off the data path; OFF: GCC does")
if(CCACHE AND WHALE_CLANG AND NOT CMAKE_CXX_FLAGS)
  set(whale_uses_clang ON)
  include(${CMAKE_CURRENT_LIST_DIR}/precompile.cmake)
  # Newer versions of clang mangle some templates unlike GCC.
  set(flags -fPIC -fclang-abi-compat=14 -Wno-unknown-warning-option -Wno-deprecated-enum-enum-conversion)
  # The SDK's libraries hide their symbols.
  set(hidden -fvisibility=hidden -fvisibility-inlines-hidden)
  whale_precompile(product ${WHALE_CLANG} ${flags} ${hidden})
  whale_precompile(glue ${WHALE_CLANG} ${flags} ${hidden} -O0)
  if(WHALE_BUILD_TESTS)
    list(APPEND flags -DGTEST_HAS_PTHREAD=1)
  endif()
  whale_precompile(tests ${WHALE_CLANG} ${flags} -O0)
endif()
cmake_language(DEFER CALL whale_tune_release)
