cloakroom_library(acl
  SOURCES account_file.cc accounts.cc denial_log.cc passwords.cc permission.cc selector.cc user.cc
  DEPS command resp base PkgConfig::CRYPTO)
