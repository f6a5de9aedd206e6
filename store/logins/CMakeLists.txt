cloakroom_library(logins
  SOURCES far_logins.cc login_arrivals.cc login_message.cc shard_logins.cc user_answers.cc
    user_checks.cc user_message.cc
  DEPS base cluster env keyspace node op sessions slots topology types)
