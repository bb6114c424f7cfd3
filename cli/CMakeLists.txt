conclave_room(cli
  SOURCES args/account_requests.cc args/help.cc args/input_rules.cc args/member_requests.cc args/numbers.cc args/parse.cc args/requests.cc
          args/run_access.cc args/secrets.cc args/semaphore_flags.cc args/txn_script.cc args/unread_variables.cc
          exit_status.cc signals.cc
          format/account_text.cc format/endpoint_rows.cc format/fields.cc format/json.cc format/json_text.cc
          format/member_text.cc format/printer.cc format/simple.cc format/table.cc format/text.cc
          accounts/accounts.cc cluster/alarm.cc semaphore/checkpoint.cc cluster/cluster.cc semaphore/command_permit.cc verbs/context.cc
          election/elect.cc cluster/hash_agreement.cc
          turns/holding.cc keys/kv.cc cluster/leader.cc keys/lease.cc lock/lock.cc cluster/member.cc bridges/mirror.cc
          once/once.cc once/once_text.cc turns/queue_pace.cc turns/queue_text.cc verbs/repeated_command.cc
          semaphore/semaphore.cc semaphore/semaphore_operator.cc semaphore/semaphore_text.cc semaphore/semaphore_watch.cc
          semaphore/permit_wait.cc semaphore/settling.cc cluster/snapshot.cc cluster/snapshot_file.cc cluster/snapshot_restore.cc
          registry/discover.cc bridges/dns.cc registry/health_check.cc registry/probe.cc verbs/recipe_rights.cc registry/register.cc
          bridges/render.cc bridges/render_source.cc bridges/rendered_file.cc registry/registry_text.cc registry/registry_verbs.cc
          turns/turn_queue.cc turns/turn_verbs.cc turns/turn_wait.cc verbs/verb_table.cc keys/watch.cc
          keys/watch_handler.cc
  DEPENDS base api client session lock election once registry semaphore runner node mirror render dns
  LIBRARIES Boost::program_options OpenSSL::Crypto)
target_compile_definitions(conclave_cli PRIVATE CONCLAVE_VERSION="${PROJECT_VERSION}")
conclave_program(conclave SOURCES main.cc LINKS conclave_cli)
conclave_optimize_lightly(conclave_cli conclave)
