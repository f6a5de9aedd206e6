cloakroom_library(config
  SOURCES cluster_secrets.cc cluster_settings.cc config.cc config_arguments.cc config_file.cc
          config_options.cc config_reader.cc config_rewrite.cc config_text.cc
          foreign_options.cc option_value.cc renamed_commands.cc tls_settings.cc
  DEPS acl command migrate resp node env base)
