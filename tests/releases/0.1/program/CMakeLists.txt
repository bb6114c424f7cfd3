# A project that was written against release 0.1. It does not change: see ../../README.md.
cmake_minimum_required(VERSION 3.25)
project(program LANGUAGES CXX)
find_package(Conclave 0.1 REQUIRED COMPONENTS embedded)
add_executable(program main.cc)
target_link_libraries(program PRIVATE
  Conclave::base Conclave::store Conclave::client Conclave::session Conclave::lock Conclave::election
  Conclave::semaphore Conclave::once Conclave::registry Conclave::shards Conclave::embedded)

add_executable(shard_holder shard_holder.cc)
target_link_libraries(shard_holder PRIVATE Conclave::client Conclave::shards)
