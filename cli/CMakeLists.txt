conclave_room(cli
  SOURCES args/account_requests.cc args/help.cc args/input_rules.cc args/member_requests.cc args/numbers.cc args/parse.cc args/requests.cc
          args/run_access.cc args/secrets.cc args/semaphore_flags.cc args/txn_script.cc args/unread_variables.cc
          exit_status.cc signals.cc
          format/account_text.cc format/endpoint_rows.cc format/fields.cc format/json.cc format/json_text.cc
          format/member_text.cc format/printer.cc format/simple.cc format/table.cc format/text.cc
          verbs/accounts.cc verbs/alarm.cc verbs/checkpoint.cc verbs/cluster.cc verbs/command_permit.cc verbs/context.cc
          verbs/elect.cc verbs/hash_agreement.cc
          verbs/holding.cc verbs/kv.cc verbs/leader.cc verbs/lease.cc verbs/lock.cc verbs/member.cc verbs/mirror.cc
          verbs/once.cc verbs/once_text.cc verbs/queue_pace.cc verbs/queue_text.cc verbs/repeated_command.cc
          verbs/semaphore.cc verbs/semaphore_operator.cc verbs/semaphore_text.cc verbs/semaphore_watch.cc
          verbs/permit_wait.cc verbs/settling.cc verbs/snapshot.cc verbs/snapshot_file.cc verbs/snapshot_restore.cc
          verbs/discover.cc verbs/dns.cc verbs/health_check.cc verbs/probe.cc verbs/recipe_rights.cc verbs/register.cc
          verbs/render.cc verbs/render_source.cc verbs/rendered_file.cc verbs/registry_text.cc verbs/registry_verbs.cc
          verbs/turn_queue.cc verbs/turn_verbs.cc verbs/turn_wait.cc verbs/verb_table.cc verbs/watch.cc
          verbs/watch_handler.cc
  DEPENDS base api client session lock election once registry semaphore runner node mirror render dns
  LIBRARIES Boost::program_options OpenSSL::Crypto)
target_compile_definitions(conclave_cli PRIVATE CONCLAVE_VERSION="${PROJECT_VERSION}")
conclave_program(conclave SOURCES main.cc LINKS conclave_cli)
conclave_optimize_lightly(conclave_cli conclave)
