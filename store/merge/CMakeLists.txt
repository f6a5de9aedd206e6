cloakroom_library(merge
  SOURCES merge_plan.cc merge_report.cc merge_source.cc merged_sessions.cc state_merge.cc
  DEPS base env image keyspace node op sessions slots topology types wal)
