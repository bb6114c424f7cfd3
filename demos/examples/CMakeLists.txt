cmake_minimum_required(VERSION 4.4)
project(conclave_examples LANGUAGES CXX)
find_package(Conclave 0.12 REQUIRED)

add_executable(lock lock.cc)
target_link_libraries(lock PRIVATE Conclave::lock)

add_executable(election election.cc)
target_link_libraries(election PRIVATE Conclave::election)

add_executable(semaphore semaphore.cc)
target_link_libraries(semaphore PRIVATE Conclave::semaphore)

add_executable(checkpoint checkpoint.cc)
target_link_libraries(checkpoint PRIVATE Conclave::semaphore)

add_executable(service service.cc)
target_link_libraries(service PRIVATE Conclave::registry)

add_executable(service_client service_client.cc)
target_link_libraries(service_client PRIVATE Conclave::registry)

add_executable(barrier barrier.cc)
target_link_libraries(barrier PRIVATE Conclave::session)

# An install of only the core has neither failover nor tasks.
if(TARGET Conclave::failover)
  add_executable(leader_state leader_state.cc)
  target_link_libraries(leader_state PRIVATE Conclave::election)

  add_executable(dispatcher dispatcher.cc)
  target_link_libraries(dispatcher PRIVATE
    Conclave::cache Conclave::election Conclave::lock Conclave::registry Conclave::semaphore)

  add_executable(tasks tasks.cc)
  target_link_libraries(tasks PRIVATE Conclave::tasks)
endif()
