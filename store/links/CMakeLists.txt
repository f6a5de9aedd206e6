cloakroom_library(links
  SOURCES channel_frame.cc link_address.cc link_channel.cc link_greeting.cc link_handshake.cc
          link_troubles.cc message_link.cc message_peer.cc namesakes.cc node_links.cc stream_multiplexer.cc
          stream_relay.cc
  DEPS tls env)
# A test replaces this file by one with planted bugs.
set_source_files_properties(namesakes.cc PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
