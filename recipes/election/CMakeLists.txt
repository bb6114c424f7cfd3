conclave_room(election
  SOURCES async_calls.cc election.cc observer.cc observer_core.cc observer_machine.cc
  DEPENDS base store machine session
  PUBLIC_HEADERS election.h)
