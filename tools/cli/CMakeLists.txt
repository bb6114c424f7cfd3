# cli_folder(LIST folder source …): adds the folder's sources to the list.
macro(cli_folder list folder)
  set(files ${ARGN})
  list(TRANSFORM files PREPEND ${folder}/)
  list(APPEND ${list} ${files})
endmacro()

# These use the API's messages by their short names, which collide with the library's types. So they are compiled apart.
cli_folder(store_sources format account_text.cc cluster_text.cc json_text.cc json_value.cc printer.cc table.cc text.cc)
cli_folder(store_sources keys kv.cc lease.cc watch.cc)
cli_folder(store_sources cluster alarm.cc cluster.cc hash_agreement.cc member.cc snapshot.cc
  snapshot_file.cc snapshot_restore.cc)
cli_folder(store_sources accounts accounts.cc)
conclave_batch(store_verbs conclave_cli_store ${store_sources})

cli_folder(sources args account_requests.cc arguments.cc help.cc help_outline.cc input_rules.cc likely_mistakes.cc line_wrap.cc
  member_requests.cc numbers.cc parse.cc password_copy.cc requests.cc secrets.cc settings.cc suggestions.cc
  txn_script.cc unread_variables.cc)
cli_folder(sources verbs check_flags.cc context.cc recipe_rights.cc serving.cc verb_table.cc)
cli_folder(sources completion completion.cc)
cli_folder(sources turns queue_text.cc supervised.cc turn_queue.cc)
cli_folder(sources lock lock.cc)
cli_folder(sources election elect.cc election_text.cc election_verbs.cc)
cli_folder(sources once once.cc once_text.cc)
cli_folder(sources semaphore queue_pace.cc checkpoint.cc semaphore.cc semaphore_flags.cc semaphore_text.cc)
cli_folder(sources tasks batch_progress.cc task_orders.cc task_work.cc tasks_text.cc)
cli_folder(sources rollout hosts_file.cc listed_zones.cc plan_flags.cc rollout_orders.cc rollout_run.cc
  rollout_status.cc rollout_text.cc)
cli_folder(sources registry discover.cc register.cc registry_text.cc override.cc)
cli_folder(sources bridges dns.cc mirror.cc render.cc catalog.cc fleetlock.cc pipe.cc xds.cc)
cli_folder(sources status silence.cc silence_text.cc status.cc)
cli_folder(sources console console.cc)
cli_folder(sources setup setup.cc setup_restore.cc)

# --database finds the hooks from the program's own folder, so that an install can be moved.
file(RELATIVE_PATH installed_hooks ${CMAKE_INSTALL_FULL_BINDIR} ${CMAKE_INSTALL_FULL_DATADIR}/conclave/hooks)
cli_folder(sources args database_flag.cc)
set_source_files_properties(args/database_flag.cc PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON
  COMPILE_DEFINITIONS CONCLAVE_INSTALLED_HOOKS="${installed_hooks}")
file(MAKE_DIRECTORY ${CMAKE_RUNTIME_OUTPUT_DIRECTORY})
file(CREATE_LINK ${PROJECT_SOURCE_DIR}/hooks ${CMAKE_RUNTIME_OUTPUT_DIRECTORY}/hooks SYMBOLIC)

conclave_room(cli
  SOURCES ${store_verbs} ${sources} exit_status.cc
  DEPENDS base api client session lock failover once registry semaphore rollout runner node mirror render dns xds http catalog fleetlock
          pipe inspect console setup tasks
  LIBRARIES Boost::program_options OpenSSL::Crypto PkgConfig::UTF8PROC)
target_compile_definitions(conclave_cli PRIVATE CONCLAVE_VERSION="${PROJECT_VERSION}")
conclave_program(conclave SOURCES main.cc)
include(ConclaveArchives)
conclave_link_archives(conclave conclave_cli)
conclave_optimize_barely(conclave_cli conclave)
