cloakroom_test(command_test
  SOURCES args_test.cc cluster_names_test.cc command_trace_test.cc dispatcher_test.cc
          error_reply_test.cc key_events_test.cc pubsub_test.cc registry_test.cc reply_test.cc
          secret_words_test.cc watch_test.cc
  DEPS acl command node)
