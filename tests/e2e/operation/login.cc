// A program of somebody else, which install_test.py builds in three ways: `login PORT` logs ana in
// and prints what her session has. If nothing listens on PORT, it reads the value of a failed
// result. `login PORT CA CERT KEY` speaks TLS.

#include <cstdio>
#include <cstdlib>

#include "client/session_client.h"

int main(int argc, char** argv) {
  cloakroom::Endpoint endpoint{.port = std::atoi(argv[1])};
  if (argc == 5) endpoint.tls = {.ca_file = argv[2], .cert_file = argv[3], .key_file = argv[4]};
  auto client = cloakroom::SessionClient::Connect(endpoint);
  auto login = client->Create("shop", "ana", {.fields = {{"cart", "3"}}});
  if (!login) {
    std::printf("%s\n", login.error().message.c_str());
    return 1;
  }
  const auto session = client->Get(login->token);
  for (const auto& [name, value] : session.value()->fields)
    std::printf("%s has %s %s\n", (*session)->user.c_str(), name.c_str(), value.c_str());
}
