# `make tour` is a new user's first build, so it links nothing beyond the core.
conclave_program(tour SOURCES main.cc director.cc LINKS conclave_play conclave_base)
conclave_optimize_barely(tour)
add_dependencies(tour conclaved)

# The examples get a folder of their own, because users put bin on their PATH, where `service` has another meaning.
function(conclave_example demo name recipe)
  conclave_program(example_${name} SOURCES ../examples/${name}.cc LINKS conclave_${recipe} conclave_client)
  conclave_optimize_barely(example_${name})
  set_target_properties(example_${name} PROPERTIES
    OUTPUT_NAME ${name} RUNTIME_OUTPUT_DIRECTORY ${CMAKE_RUNTIME_OUTPUT_DIRECTORY}/examples)
  add_dependencies(${demo} example_${name})
endfunction()

conclave_example(tour lock lock)
conclave_example(tour election plain_election)
conclave_example(tour semaphore semaphore)
conclave_example(tour service registry)
conclave_example(tour service_client registry)
