cloakroom_test(links_test SEEDED
  SOURCES link_address_test.cc link_greeting_test.cc link_refusal_test.cc link_troubles_test.cc
          namesakes_test.cc node_links_test.cc stream_multiplexer_test.cc stream_relay_test.cc
  DEPS links sim_cluster)
