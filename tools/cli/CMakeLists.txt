# cli_folder(BATCH folder source …): adds the folder's sources to the room, in that batch.
macro(cli_folder batch folder)
  set(files ${ARGN})
  list(TRANSFORM files PREPEND ${folder}/)
  set_source_files_properties(${files} PROPERTIES UNITY_GROUP ${batch})
  list(APPEND sources ${files})
endmacro()

# These use the API's messages by their short names, which collide with the library's types. So they are compiled apart.
cli_folder(store format account_text.cc cluster_text.cc json_text.cc json_value.cc printer.cc table.cc text.cc)
cli_folder(store keys kv.cc lease.cc watch.cc)
cli_folder(store cluster alarm.cc cluster.cc hash_agreement.cc member.cc snapshot.cc
  snapshot_file.cc snapshot_restore.cc)
cli_folder(store accounts accounts.cc)

cli_folder(locks args arguments.cc help.cc help_outline.cc input_rules.cc likely_mistakes.cc line_wrap.cc
  parse.cc password_copy.cc requests.cc secrets.cc settings.cc suggestions.cc txn_script.cc)
cli_folder(locks verbs check_flags.cc context.cc recipe_permissions.cc serving.cc verb_table.cc)
cli_folder(locks completion completion.cc)
cli_folder(locks turns queue_text.cc supervised.cc turn_queue.cc)
cli_folder(locks lock lock.cc)
cli_folder(locks election elect.cc election_text.cc election_verbs.cc)
cli_folder(locks once once.cc once_text.cc)
cli_folder(jobs semaphore checkpoint.cc semaphore.cc semaphore_flags.cc semaphore_text.cc)
cli_folder(jobs tasks batch_progress.cc task_orders.cc task_work.cc tasks_text.cc)
cli_folder(jobs rollout hosts_file.cc plan_flags.cc rollout_orders.cc rollout_run.cc
  rollout_status.cc rollout_text.cc)
cli_folder(jobs registry discover.cc register.cc registry_text.cc override.cc)
cli_folder(jobs bridges dns.cc mirror.cc render.cc catalog.cc fleetlock.cc pipe.cc xds.cc)
cli_folder(jobs status hosts.cc silence.cc silence_text.cc status.cc)
cli_folder(jobs console console.cc)
cli_folder(jobs setup setup.cc)

# --database finds the hooks from the program's own folder, so that an install can be moved.
file(RELATIVE_PATH installed_hooks ${CMAKE_INSTALL_FULL_BINDIR} ${CMAKE_INSTALL_FULL_DATADIR}/conclave/hooks)
cli_folder(locks args database_flag.cc)
set_source_files_properties(args/database_flag.cc PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON
  COMPILE_DEFINITIONS CONCLAVE_INSTALLED_HOOKS="${installed_hooks}")
file(MAKE_DIRECTORY ${CMAKE_RUNTIME_OUTPUT_DIRECTORY})
file(CREATE_LINK ${PROJECT_SOURCE_DIR}/hooks ${CMAKE_RUNTIME_OUTPUT_DIRECTORY}/hooks SYMBOLIC)

conclave_room(cli
  SOURCES ${sources}
  DEPENDS base api client session lock failover once registry semaphore rollout runner node mirror render dns xds http catalog fleetlock
          pipe inspect console setup tasks
  LIBRARIES Boost::program_options OpenSSL::Crypto)
set_target_properties(conclave_cli PROPERTIES UNITY_BUILD_MODE GROUP)
target_compile_definitions(conclave_cli PRIVATE CONCLAVE_VERSION="${PROJECT_VERSION}")
conclave_program(conclave SOURCES main.cc)
include(ConclaveArchives)
conclave_link_archives(conclave conclave_cli)
conclave_optimize_barely(conclave_cli conclave)
