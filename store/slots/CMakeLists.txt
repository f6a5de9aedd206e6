cloakroom_library(slots
  SOURCES move_pace.cc move_reports.cc origin_writer.cc slot_export.cc slot_imports.cc
          slot_message.cc slot_moves.cc slot_plan.cc slot_sender.cc slot_sweeper.cc
          state_ops.cc take_state_op.cc
  DEPS base cluster env keyspace node op ring sessions topology types)
