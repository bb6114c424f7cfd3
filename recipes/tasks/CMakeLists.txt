conclave_room(tasks
  SOURCES add_machine.cc attempt.cc batch.cc end_machine.cc entries.cc search.cc task.cc
          task_machine.cc task_queue.cc task_worker.cc worker.cc
  DEPENDS base store machine session
  PUBLIC_HEADERS task.h task_queue.h task_worker.h)
