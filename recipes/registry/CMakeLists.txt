conclave_room(registry
  SOURCES balancer.cc directory.cc directory_view.cc entries.cc host_match.cc host_override.cc instance.cc other_forms.cc
          own_origin.cc presence.cc registration_core.cc registration_machine.cc registry.cc registry_core.cc
          following/directory_copy.cc following/directory_core.cc following/directory_machine.cc
          following/directory_state.cc following/missing_instances.cc following/missing_report.cc
          following/outage_report.cc following/service_trie.cc
  DEPENDS base store machine session
  PUBLIC_HEADERS balancer.h directory.h directory_view.h health_count.h host_override.h instance.h other_forms.h registration.h registry.h)
