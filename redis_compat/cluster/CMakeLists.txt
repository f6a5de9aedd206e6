cloakroom_library(cluster_node
  SOURCES admission.cc health_watch.cc
          cluster_jobs.cc cluster_node.cc cluster_node_requests.cc event_relay.cc primary_link.cc primary_relay.cc shard_links.cc
  DEPS base cluster config env links logins node slots tls topology)
# A test replaces this file by one with planted bugs.
set_source_files_properties(primary_link.cc PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
