# `make tour` is a new user's first build, so it links nothing beyond the core.
conclave_program(tour SOURCES main.cc director.cc LINKS conclave_play conclave_base)
conclave_optimize_barely(tour)
add_dependencies(tour conclaved)

# The examples get a folder of their own, because users put bin on their PATH, where `service` has another meaning.
function(conclave_tour_example name recipe)
  conclave_program(example_${name} SOURCES ../examples/${name}.cc LINKS conclave_${recipe} conclave_client)
  conclave_optimize_barely(example_${name})
  set_target_properties(example_${name} PROPERTIES
    OUTPUT_NAME ${name} RUNTIME_OUTPUT_DIRECTORY ${CMAKE_RUNTIME_OUTPUT_DIRECTORY}/examples)
  add_dependencies(tour example_${name})
endfunction()

conclave_tour_example(lock lock)
conclave_tour_example(election plain_election)
conclave_tour_example(semaphore semaphore)
conclave_tour_example(service registry)
conclave_tour_example(service_client registry)
