# A program outside Whale's tree:
#   cmake -S . -B build -DCMAKE_PREFIX_PATH=<where Whale is installed>
cmake_minimum_required(VERSION 4.4)
project(whale_example LANGUAGES CXX)

set(CMAKE_CXX_STANDARD 23)
set(CMAKE_CXX_STANDARD_REQUIRED ON)

find_package(whale REQUIRED)
add_executable(whale_example main.cc)
target_link_libraries(whale_example PRIVATE whale::client)
foreach(name transfer watch event_loop)
  add_executable(whale_example_${name} ${name}.cc)
  target_link_libraries(whale_example_${name} PRIVATE whale::client)
endforeach()
