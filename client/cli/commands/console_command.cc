#include "client/cli/commands/console_command.h"

#include <fmt/format.h>

#include <CLI/CLI.hpp>

#include "client/cli/cluster/cluster_link.h"
#include "client/cli/commands/arguments.h"
#include "client/cli/console/serve.h"

namespace cloakroom {
namespace {

console::Membership MembershipOf(std::string_view status, const Endpoint& known) {
  constexpr int64_t kReachableMs = 1000;
  const Result<ClusterReport> report = ReadClusterReport(status);
  console::Membership membership;
  if (!report || report->cluster.empty()) return membership;
  int balance = 0;
  for (const ClusterReport::Node& node : report->nodes) {
    membership.nodes.push_back(EndpointOf(node, known));
    if (node.votes) balance += node.since_contact_ms.value_or(kReachableMs) < kReachableMs ? 1 : -1;
  }
  membership.version = report->version;
  membership.reaches_quorum = balance > 0;
  return membership;
}

}  // namespace

int RunConsoleCommand(const Endpoint& endpoint, const std::vector<std::string>& args) {
  console::Options options;
  CLI::App app("Shows users, applications and the cluster in a browser.",
               "cloakroom-cli [OPTIONS] console");
  app.set_help_flag("--help", "Print this help and exit");
  app.add_option("--listen", options.listen, "HOST:PORT; port 0 picks a free port")
      ->type_name("ADDRESS")
      ->capture_default_str();
  CLI::Option* const cert =
      app.add_option("--https-cert", options.cert_file, "Serve HTTPS with this PEM file")
          ->type_name("FILE");
  cert->needs(
      app.add_option("--https-key", options.key_file, "The private key of the HTTPS certificate")
          ->type_name("FILE")
          ->needs(cert));
  app.add_flag("--behind-proxy", options.behind_proxy,
               "Allow plain HTTP, because only a TLS proxy can reach the port");
  app.add_option("--allow-host", options.hosts, "A host name that browsers may use for the console")
      ->type_name("NAME");
  if (const auto code = ParseArguments(app, args)) return *code;
  const Result<void> served = console::Serve(
      endpoint, options, [&](std::string_view status) { return MembershipOf(status, endpoint); });
  if (served) return 0;
  fmt::print(stderr, "cloakroom-cli: {}\n", served.error().message);
  return served.error().code == Code::kInvalid ? 2 : 1;
}

}  // namespace cloakroom
