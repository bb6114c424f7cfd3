# A project that was written against release 0.9. It does not change: see ../../README.md.
cmake_minimum_required(VERSION 3.25)
project(program LANGUAGES CXX)
find_package(Conclave 0.9 REQUIRED COMPONENTS embedded)
add_executable(program main.cc)
target_link_libraries(program PRIVATE
  Conclave::election Conclave::semaphore Conclave::tasks Conclave::embedded)
