// `link_tool PORT...` sends each line of its input over a Link that reconnects among these ports,
// and prints one line for each reply. With LINK_CA_FILE in the environment, it uses TLS.

#include <cstdlib>
#include <iostream>
#include <iterator>
#include <sstream>

#include "client/link.h"

int main(int argc, char** argv) {
  cloakroom::Endpoint endpoint{.password = "secret", .reconnect = true};
  for (int i = 1; i < argc; ++i) endpoint.nodes.push_back({"127.0.0.1", std::atoi(argv[i])});
  if (const char* const ca_file = std::getenv("LINK_CA_FILE"))
    endpoint.tls.emplace().ca_file = ca_file;
  auto link = cloakroom::Link::Open(endpoint);
  for (std::string line; std::getline(std::cin, line);) {
    std::istringstream in(line);
    const auto reply =
        link->Call(std::vector<std::string>(std::istream_iterator<std::string>(in), {}));
    if (!reply) std::cout << reply.error().message;
    if (reply && (*reply)->str != nullptr) std::cout << (*reply)->str;
    std::cout << '\n' << std::flush;
  }
}
