cloakroom_test(config_test
  SOURCES cluster_secrets_test.cc cluster_settings_test.cc config_arguments_test.cc
          config_file_test.cc config_reader_test.cc config_rewrite_test.cc config_test.cc
          config_text_test.cc renamed_commands_test.cc tls_settings_test.cc user_lines_test.cc
  DEPS config base)
