cloakroom_test(logins_test
  SOURCES login_message_test.cc user_message_test.cc
  DEPS logins)
