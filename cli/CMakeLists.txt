# The sources of a folder are compiled together, so that a change of one verb compiles little else.
macro(cli_folder folder)
  set(files ${ARGN})
  list(TRANSFORM files PREPEND ${folder}/)
  conclave_batch(batched conclave_cli_${folder} ${files})
  list(APPEND sources ${batched})
endmacro()

cli_folder(args account_requests.cc arguments.cc help.cc input_rules.cc line_wrap.cc member_requests.cc
  numbers.cc parse.cc requests.cc secrets.cc suggestions.cc txn_script.cc unread_variables.cc)

cli_folder(format account_text.cc endpoint_rows.cc fields.cc json.cc json_text.cc json_value.cc
  member_text.cc printer.cc simple.cc table.cc text.cc)

cli_folder(verbs check_flags.cc context.cc recipe_rights.cc serving.cc verb_table.cc)

cli_folder(keys key_verbs.cc kv.cc lease.cc watch.cc)

cli_folder(cluster alarm.cc cluster.cc cluster_verbs.cc hash_agreement.cc leader.cc member.cc snapshot.cc
  snapshot_file.cc snapshot_restore.cc progress_bar.cc)

cli_folder(accounts accounts.cc)

cli_folder(completion completion_verbs.cc typed_line.cc)

cli_folder(turns queue_text.cc supervised.cc turn_queue.cc)

cli_folder(lock lock.cc lock_verbs.cc)

cli_folder(election elect.cc election_text.cc election_verbs.cc)

cli_folder(once once.cc once_text.cc once_verbs.cc)

cli_folder(semaphore queue_pace.cc checkpoint.cc semaphore.cc semaphore_flags.cc semaphore_text.cc semaphore_verbs.cc
  semaphore_watch.cc)

cli_folder(rollout hosts_file.cc plan_flags.cc rollout_orders.cc rollout_run.cc rollout_status.cc rollout_text.cc
  rollout_verbs.cc)

cli_folder(registry discover.cc register.cc registry_text.cc registry_verbs.cc)

cli_folder(bridges dns.cc gateway_verbs.cc mirror.cc mirror_verbs.cc render.cc
  catalog.cc fleetlock.cc xds.cc)

cli_folder(status status.cc status_json.cc status_text.cc)

cli_folder(console console.cc)

conclave_room(cli
  SOURCES ${sources} exit_status.cc
  DEPENDS base api client session lock election once registry semaphore rollout runner node mirror render dns xds http catalog fleetlock
          console
  LIBRARIES Boost::program_options OpenSSL::Crypto nlohmann_json::nlohmann_json)
target_compile_definitions(conclave_cli PRIVATE CONCLAVE_VERSION="${PROJECT_VERSION}")
conclave_program(conclave SOURCES main.cc)
include(ConclaveArchives)
conclave_link_archives(conclave conclave_cli)
conclave_optimize_lightly(conclave_cli conclave)
