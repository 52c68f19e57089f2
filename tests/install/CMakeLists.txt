# A user's project that builds Whale's SDK along with its own code. run.sh copies it
# out of the checkout. It asks for an older C++, and sets no build type.
cmake_minimum_required(VERSION 4.4)
project(user LANGUAGES CXX)
set(CMAKE_CXX_STANDARD 17)
enable_testing()

if(WHALE_URL)
  include(FetchContent)
  FetchContent_Declare(whale GIT_REPOSITORY ${WHALE_URL} GIT_TAG ${WHALE_COMMIT})
  FetchContent_MakeAvailable(whale)
else()
  # The directories of FetchContent, so that the SDK is compiled once for both ways.
  add_subdirectory(${PROJECT_BINARY_DIR}/_deps/whale-src _deps/whale-build)
endif()

add_executable(whale_example main.cc)
target_link_libraries(whale_example PRIVATE whale::client)
add_executable(whale_volume_example volume.cc)
target_link_libraries(whale_volume_example PRIVATE whale::volume)
