#include "client/cli/commands/access_command.h"

#include <fmt/format.h>

#include <array>
#include <map>
#include <nlohmann/json.hpp>

#include "client/cli/cluster/cluster_link.h"
#include "client/cli/commands/arguments.h"
#include "client/cli/commands/dialog.h"
#include "client/cli/format/text_layout.h"
#include "store/base/format.h"
#include "store/base/text/matched_replies.h"

namespace cloakroom {
namespace {

/// The combined replies of all nodes to ACCESS.LIST.
struct AccessReport {
  struct Total {
    int64_t count = 0;
    std::vector<std::string> nodes;
  };
  // Totals, keyed by kind, account, address and detail.
  std::map<std::array<std::string, 4>, Total> entries;
  std::map<std::string, std::string> failures;  // Error messages, keyed by node name.

  void Add(const std::string& node, const ReplyTree& list) {
    for (const ReplyTree& entry : list.elements) {
      const std::string& kind = entry["kind"].text;
      Total& total =
          entries[{kind, entry["account"].text, entry["address"].text, entry["detail"].text}];
      const bool is_shared = kind == "account" || kind == "node";
      total.count = is_shared ? 1 : total.count + entry["count"].Number();
      total.nodes.push_back(node);
    }
  }

  [[nodiscard]] std::string Table(size_t nodes) const {
    std::vector<TextRow> rows = {{"kind", "account", "address", "count", "on", "detail"}};
    for (const auto& [entry, total] : entries) {
      TextRow& row = rows.emplace_back(TextRow{
          entry[0], entry[1], entry[2], std::to_string(total.count),
          nodes > 1 && total.nodes.size() == nodes ? "all nodes" : JoinText(total.nodes, ","),
          entry[3]});
      for (std::string& cell : row) cell = cell.empty() ? "-" : PrintableText(cell);
    }
    return entries.empty() ? "" : TableText(rows);
  }

  [[nodiscard]] std::string Json() const {
    using nlohmann::ordered_json;
    ordered_json all = {{"access", ordered_json::array()}, {"failures", failures}};
    for (const auto& [entry, total] : entries)
      all["access"].push_back({{"kind", entry[0]},
                               {"account", entry[1]},
                               {"address", entry[2]},
                               {"detail", entry[3]},
                               {"count", total.count},
                               {"nodes", total.nodes}});
    return all.dump(-1, ' ', true, ordered_json::error_handler_t::replace) + '\n';
  }
};

/// Connects to each node of the cluster at `given`, and returns the links by node name. Replicas of
/// a standalone server are skipped, because an intruder's replica must not get the password.
Result<std::map<std::string, Conversation>> NodesToAsk(const Endpoint& given) {
  Conversation first(given, /*wants_resp3=*/false);
  std::map<std::string, Conversation> nodes;
  std::string name = given.Address();
  if (const Result<ReplyTree> status = first.Ask({"CLUSTER", "STATUS"})) {
    TRY(const ClusterReport report, ReadClusterReport(status->text));
    for (const ClusterReport::Node& node : report.nodes) {
      if (node.id == report.self)
        name = NameOf(node);
      else
        nodes.try_emplace(NameOf(node), EndpointOf(node, given), /*wants_resp3=*/false);
    }
  } else if (!status.error().message.ends_with(kClusterDisabled)) {
    return tl::unexpected(status.error());
  }
  // Reuse the first connection, because behind a load balancer a new one may reach a different
  // node.
  nodes.insert_or_assign(name, std::move(first));
  return nodes;
}

Result<std::string> ShowAccess(const Endpoint& endpoint, bool resets, bool json, Dialog& dialog) {
  TRY(auto nodes, NodesToAsk(endpoint));
  AccessReport report;
  const auto ask_all = [&](const char* command) {
    for (auto& [name, node] : nodes) {
      const Result<ReplyTree> reply = node.Ask({command});
      if (reply)
        report.Add(name, *reply);
      else
        report.failures.emplace(name, reply.error().message);
    }
  };
  if (resets) ask_all("ACCESS.RESET");
  ask_all("ACCESS.LIST");
  TRY_VOID(dialog.Print(json ? report.Json() : report.Table(nodes.size())));
  for (const auto& [name, message] : report.failures)
    dialog.Warn(fmt::format("{}: {}", name, message));
  if (report.failures.empty()) return "";
  return Fail(Code::kUnavailable, "the {} is incomplete, because {} failed",
              resets ? "reset" : "list", Counted(report.failures.size(), "node"));
}

}  // namespace

int RunAccessCommand(Endpoint endpoint, const std::vector<std::string>& args, bool json) {
  CLI::App app(
      "Lists all that has access to a server or cluster: accounts, nodes, connections,\n"
      "subscribers, monitors, replicas, outgoing copies and running backups.",
      "cloakroom-cli [OPTIONS] access");
  app.footer("Exits with 1 if a node does not answer.");
  app.set_help_flag("--help", "Print this help and exit");
  bool resets = false;
  app.add_flag("--reset", resets,
               "First stop every copy-out, and close all connections of accounts, so that they "
               "must log in again");
  app.add_flag("--json", json, "Print one JSON object");
  if (const auto code = ParseArguments(app, args)) return *code;
  endpoint.timeout = Endpoint().timeout;
  Dialog dialog("access");
  return dialog.Finish(ShowAccess(endpoint, resets, json, dialog));
}

}  // namespace cloakroom
