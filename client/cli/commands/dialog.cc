#include "client/cli/commands/dialog.h"

#include <fmt/format.h>

#include <cerrno>
#include <cstdio>
#include <cstring>
#include <iostream>

#include "client/cli/cluster/cluster_link.h"
#include "client/cli/format/folded_text.h"
#include "client/cli/format/text_layout.h"
#include "client/cli/shell/shell.h"

namespace cloakroom {
namespace {

Result<ClusterReport> ReportAt(Endpoint endpoint) {
  endpoint.timeout = std::chrono::seconds(2);
  return ReportOf(endpoint);
}

/// Returns a reachable node, preferably `given`. Any other node must report the same cluster,
/// because through a tunnel its address may lead to a different one.
Endpoint RespondingNode(const Endpoint& given, const ClusterReport& known) {
  if (known.cluster.empty() || ReportAt(given)) return given;
  for (const ClusterReport::Node& node : known.nodes) {
    if (node.id == known.self) continue;
    Endpoint other = EndpointOf(node, given);
    if (ReportAt(other).value_or(ClusterReport()).cluster == known.cluster) return other;
  }
  return given;
}

}  // namespace

Result<void> Dialog::Print(std::string_view text) {
  progress_.EraseBar();
  if (std::fwrite(text.data(), 1, text.size(), stdout) == text.size()) return {};
  return Fail(Code::kIo, "cannot write the output: {}", std::strerror(errno));
}

void Dialog::Warn(const std::string& message) {
  progress_.Say(fmt::format("cloakroom-cli {}: {}", command_, PrintableText(message)));
}

bool Dialog::Confirms(const std::string& question) {
  progress_.EraseBar();
  fmt::print(stderr, "{} [y/N] ", PrintableText(question));
  std::string answer;
  std::getline(std::cin, answer);
  std::cin.clear();
  std::clearerr(stdin);
  return Folded(answer) == "y" || Folded(answer) == "yes";
}

int Dialog::Finish(const Result<std::string>& text) {
  const bool is_printed = Print(text.value_or("")) && std::fflush(stdout) == 0;
  if (!text) Warn(text.error().message);
  return text && is_printed ? 0 : 1;
}

int Dialog::Misused(const std::string& message) {
  Warn(message);
  return 2;
}

void Dialog::AddRetryOption(CLI::App& command) {
  command
      .add_option("--retry-timeout", patience_s_,
                  "Seconds to keep retrying while a server is unavailable")
      ->type_name("SECONDS")
      ->check(CLI::Range(0, 86'400))
      ->capture_default_str();
}

Result<incident::Retrier> Dialog::MakeRetrier(Conversation& server) {
  TRY_VOID(server.Connect());
  const Endpoint given = server.endpoint();
  const ClusterReport known = ReportAt(given).value_or(ClusterReport());
  return incident::Retrier({.patience_ms = patience_s_ * TimeMs{1000},
                            .find_node = [given, known] { return RespondingNode(given, known); },
                            .show_wait =
                                [this](const std::string& reason) {
                                  progress_.Show(std::nullopt,
                                                 "retrying: " + PrintableText(reason));
                                },
                            .is_interrupted = WasInterrupted});
}

}  // namespace cloakroom
