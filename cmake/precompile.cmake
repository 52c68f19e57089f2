# Clang's precompiled headers: one for all code, and two on top of it for tests.

# whale_precompile(NAME [ON other] [SUM_FLAGS flag...]) compiles cmake/NAME.h.
#
# It is made without ccache, because it contains absolute paths. NAME.pch.sum has its
# preprocessed text, which ccache hashes instead, and which changes only if a header does.
function(whale_precompile name)
  cmake_parse_arguments(ARG "" "ON" "SUM_FLAGS" ${ARGN})
  string(TOUPPER ${CMAKE_BUILD_TYPE} type)
  separate_arguments(flags UNIX_COMMAND "${CMAKE_CXX_FLAGS} ${CMAKE_CXX_FLAGS_${type}}")
  get_directory_property(options COMPILE_OPTIONS)
  list(FILTER options EXCLUDE REGEX "-W")
  set(header ${PROJECT_SOURCE_DIR}/cmake/${name}.h)
  set(pch ${PROJECT_BINARY_DIR}/${name}.pch)
  set(compile ${CMAKE_CXX_COMPILER} -std=c++20 ${flags} ${options} -fPIC -fvisibility-inlines-hidden
    -I${PROJECT_SOURCE_DIR} -I${PROJECT_BINARY_DIR} -I${PROJECT_SOURCE_DIR}/client/include -x c++-header ${header})
  # An upgraded package has headers with old dates, which Ninja does not notice.
  file(GLOB packages /var/lib/dpkg/status)
  add_custom_command(OUTPUT ${pch}.sum
    COMMAND ${compile} -E -P -dD ${ARG_SUM_FLAGS} -MD -MT ${pch}.sum -MF ${pch}.d -o ${pch}.new
    COMMAND ${CMAKE_COMMAND} -E copy_if_different ${pch}.new ${pch}.sum
    DEPENDS ${header} ${packages} whale_proto_header DEPFILE ${pch}.d VERBATIM)
  if(ARG_ON)
    set(base ${PROJECT_BINARY_DIR}/${ARG_ON}.pch)
    list(APPEND compile -include-pch ${base} -Xclang -fno-validate-pch)
  endif()
  add_custom_command(OUTPUT ${pch}
    COMMAND ${whale_huge_pages} ${compile} -fpch-instantiate-templates -Xclang -fmodules-embed-all-files -o ${pch}
    DEPENDS ${pch}.sum ${base} VERBATIM)
  add_custom_target(whale_${name} DEPENDS ${pch})
endfunction()

function(whale_use_precompiled target)
  get_target_property(libraries ${target} LINK_LIBRARIES)
  set(name precompiled)
  if(libraries MATCHES "whale_test_main|GTest::")
    set(name precompiled_tests)
    if(libraries MATCHES "whale_sim_(cluster|crossing|volumes)")
      set(name precompiled_sim)
    endif()
  endif()
  set(pch ${PROJECT_BINARY_DIR}/${name}.pch)
  # Clang would refuse the header at another level of optimization.
  target_compile_options(${target} PRIVATE "SHELL:-include-pch '${pch}' -Xclang -fno-validate-pch")
  get_target_property(sources ${target} SOURCES)
  set_property(SOURCE ${sources} TARGET_DIRECTORY ${target} APPEND PROPERTY OBJECT_DEPENDS ${pch})
  add_dependencies(${target} whale_${name})
endfunction()

# Clang is faster with its heap in huge pages.
set(whale_huge_pages env GLIBC_TUNABLES=glibc.malloc.hugetlb=1)
list(PREPEND CMAKE_CXX_COMPILER_LAUNCHER ${whale_huge_pages})
whale_precompile(precompiled)
whale_precompile(precompiled_tests ON precompiled)
# This one has Whale's own headers. Clang refuses it once a comment in one of them has changed.
whale_precompile(precompiled_sim ON precompiled_tests SUM_FLAGS -C)
