# A project that was written against release 0.8. It does not change: see ../../README.md.
cmake_minimum_required(VERSION 3.25)
project(program LANGUAGES CXX)
find_package(Conclave 0.8 REQUIRED COMPONENTS embedded)
add_executable(program main.cc)
target_link_libraries(program PRIVATE
  Conclave::cache Conclave::lock Conclave::once Conclave::embedded)
