# The package for programs outside this tree: the SDK's header, whale::client
# and the static libraries that it consists of.
include(GNUInstallDirs)
include(CMakePackageConfigHelpers)

set(libraries)
whale_link_closure(whale_client libraries)

# So that they can be part of a shared library, such as that for C (c/). Hidden
# symbols make this free.
set_target_properties(${libraries} PROPERTIES
  POSITION_INDEPENDENT_CODE ON CXX_VISIBILITY_PRESET hidden VISIBILITY_INLINES_HIDDEN ON)

# What the package has to look up with pkg-config for them: PREFIX=module.
set(whale_pkgconfig_packages)
foreach(library IN LISTS libraries)
  get_target_property(dependencies ${library} LINK_LIBRARIES)
  foreach(dependency IN LISTS dependencies)
    if(dependency MATCHES "^PkgConfig::(.+)$")
      list(APPEND whale_pkgconfig_packages "${CMAKE_MATCH_1}=$CACHE{${CMAKE_MATCH_1}_MODULE_NAME}")
    endif()
  endforeach()
endforeach()
list(REMOVE_DUPLICATES whale_pkgconfig_packages)

set_target_properties(whale_client PROPERTIES EXPORT_NAME client)
install(TARGETS ${libraries} EXPORT whaleTargets ARCHIVE DESTINATION ${CMAKE_INSTALL_LIBDIR})
install(DIRECTORY include/whale DESTINATION ${CMAKE_INSTALL_INCLUDEDIR})

set(package_dir ${CMAKE_INSTALL_LIBDIR}/cmake/whale)
install(EXPORT whaleTargets NAMESPACE whale:: DESTINATION ${package_dir})
configure_package_config_file(whaleConfig.cmake.in ${CMAKE_CURRENT_BINARY_DIR}/whaleConfig.cmake
  INSTALL_DESTINATION ${package_dir})
# The SDK only grows, so it suits programs that ask for an earlier release.
write_basic_package_version_file(${CMAKE_CURRENT_BINARY_DIR}/whaleConfigVersion.cmake
  COMPATIBILITY AnyNewerVersion)
install(FILES ${CMAKE_CURRENT_BINARY_DIR}/whaleConfig.cmake
  ${CMAKE_CURRENT_BINARY_DIR}/whaleConfigVersion.cmake DESTINATION ${package_dir})
