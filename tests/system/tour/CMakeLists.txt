conclave_python_test(tour_of_recipes quick tour_test.Recipes)
conclave_python_test(tour_of_jobs quick tour_test.Jobs)
