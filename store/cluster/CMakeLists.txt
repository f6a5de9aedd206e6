cloakroom_library(cluster
  SOURCES attendance.cc cluster_changes.cc cluster_member.cc copies_in_step.cc detour_finder.cc
          lease.cc lease_voter.cc membership.cc memory_survey.cc placement.cc placement_warnings.cc
          shard_message.cc shard_plan.cc succession.cc votes.cc
  DEPS base env ring topology)
