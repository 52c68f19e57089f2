# Precompiled headers: one for all code, and two that add what tests include. A compiler takes one
# only with the flags that it was made with, so each exists once per level of optimization.

# Some packages define these for their users, and GCC refuses a header that was made without them.
set(whale_package_macros -DGTEST_HAS_PTHREAD=1 -DNOMINMAX)
if(whale_protobuf_mode STREQUAL CONFIG) # libraries that are newer than Debian's
  list(APPEND whale_package_macros -pthread -DPROTOBUF_USE_DLLS -DGTEST_LINKED_AS_SHARED_LIBRARY=1)
endif()

# Compiles cmake/NAME.h with the further flags, unless that is done already. Sets `result` to the
# file that a source must include to get it.
#
# It is made without ccache, because it contains absolute paths. Its .sum has its preprocessed
# text, which ccache hashes instead, and which changes only if a header does.
function(whale_precompile result name)
  string(MAKE_C_IDENTIFIER "${name}${ARGN}" variant)
  set(header ${PROJECT_BINARY_DIR}/precompiled/${variant}.h)
  set(${result} ${header} PARENT_SCOPE)
  if(TARGET whale_${variant})
    return()
  endif()
  file(CONFIGURE OUTPUT ${header} CONTENT "#include \"cmake/${name}.h\"\n")
  string(TOUPPER ${CMAKE_BUILD_TYPE} type)
  separate_arguments(flags UNIX_COMMAND "${CMAKE_CXX_FLAGS} ${CMAKE_CXX_FLAGS_${type}}")
  get_directory_property(options COMPILE_OPTIONS)
  list(FILTER options EXCLUDE REGEX "-W")
  list(APPEND options -w ${whale_package_macros})
  set(compile ${CMAKE_CXX_COMPILER} -std=c++${CMAKE_CXX_STANDARD} ${flags} ${options} ${ARGN} -fPIC
    -fvisibility-inlines-hidden -I${PROJECT_SOURCE_DIR} -I${PROJECT_BINARY_DIR}
    -I${PROJECT_SOURCE_DIR}/client/include -x c++-header ${header})
  set(pch ${header}.gch)
  # An upgraded package has headers with old dates, which Ninja does not notice.
  file(GLOB packages /var/lib/dpkg/status)
  # Clang refuses the header once a comment in one of Whale's own has changed.
  add_custom_command(OUTPUT ${pch}.sum
    COMMAND ${compile} -E -P -dD $<$<STREQUAL:${name},precompiled_sim>:-C> -MD -MT ${pch}.sum -MF ${pch}.d
      -o ${pch}.new
    COMMAND ${CMAKE_COMMAND} -E copy_if_different ${pch}.new ${pch}.sum
    DEPENDS ${header} ${packages} whale_proto_header DEPFILE ${pch}.d VERBATIM COMMAND_EXPAND_LISTS)
  if(CMAKE_CXX_COMPILER_ID STREQUAL Clang)
    list(APPEND compile -fpch-instantiate-templates -Xclang -fmodules-embed-all-files)
  endif()
  add_custom_command(OUTPUT ${pch} COMMAND ${whale_huge_pages} ${compile} -o ${pch} DEPENDS ${pch}.sum VERBATIM)
  add_custom_target(whale_${variant} DEPENDS ${pch})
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
  set_property(TARGET ${target} PROPERTY POSITION_INDEPENDENT_CODE OFF)
  target_compile_options(${target} PRIVATE -fPIC -Winvalid-pch ${whale_package_macros}
    "$<$<CXX_COMPILER_ID:Clang>:SHELL:-Xclang -fno-validate-pch>")
  get_target_property(sources ${target} SOURCES)
  foreach(source IN LISTS sources)
    get_property(level SOURCE ${source} TARGET_DIRECTORY ${target} PROPERTY COMPILE_OPTIONS)
    whale_precompile(header ${name} ${level})
    set_source_files_properties(${source} TARGET_DIRECTORY ${target} PROPERTIES
      COMPILE_OPTIONS "${level};-include;${header}" OBJECT_DEPENDS ${header}.gch)
    cmake_path(GET header STEM variant)
    add_dependencies(${target} whale_${variant})
  endforeach()
endfunction()

# Clang is faster with its heap in huge pages.
set(whale_huge_pages env GLIBC_TUNABLES=glibc.malloc.hugetlb=1)
list(PREPEND CMAKE_CXX_COMPILER_LAUNCHER ${whale_huge_pages})
