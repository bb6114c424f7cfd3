conclave_room(registry
  SOURCES balancer.cc copy_keeper.cc directory.cc directory_copy.cc directory_core.cc directory_machine.cc directory_state.cc
          directory_view.cc entries.cc instance.cc missing_instances.cc other_forms.cc registration_core.cc
          registration_machine.cc registry.cc registry_core.cc
  DEPENDS base store machine session
  PUBLIC_HEADERS balancer.h directory.h directory_view.h health_count.h instance.h other_forms.h registration.h registry.h)
