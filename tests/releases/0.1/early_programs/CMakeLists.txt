# A project that was written against commit bf76b97, before release 0.1. It does not change: see ../../README.md.
cmake_minimum_required(VERSION 3.25)
project(early_programs LANGUAGES CXX)
find_package(Conclave 0.1 REQUIRED)

add_executable(locker locker.cc)
target_link_libraries(locker PRIVATE Conclave::lock)

add_executable(embedder embedder.cc)
target_link_libraries(embedder PRIVATE Conclave::election Conclave::embedded)
