#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "client/cli/console/late_responses.h"
#include "client/cli/console/logins.h"
#include "client/cli/console/nodes.h"
#include "client/cli/console/requests.h"
#include "client/cli/console/summaries.h"
#include "redis_compat/http/http_connection.h"

namespace cloakroom::console {

/// The console's HTTP handler: serves pages, handles logins, and proxies commands to the nodes.
class Gateway {
 public:
  struct Env {
    Clock& clock;
    Scheduler& scheduler;
    Random& random;
    Nodes& nodes;
    std::function<void(std::string_view line)> audit;
  };
  /// The account `own` is used only for node discovery.
  Gateway(const Env& env, Reach reach, Account own);

  void Handle(const HttpRequest& request, const RespondHttp& respond);

 private:
  [[nodiscard]] TimeMs Now() const { return env_.clock.BootUs() / 1000; }
  void LogIn(const HttpRequest& request, const RespondHttp& respond);
  void AdmitIfProtected(NodeLinks& node, const Account& account, const RespondHttp& respond);
  void Admit(const Account& account, const RespondHttp& respond);
  RespondHttp Deferred(const HttpRequest& request, const std::string& ticket,
                       const RespondHttp& respond);
  void PassOn(const HttpRequest& request, const std::string& ticket, const RespondHttp& respond);
  void Summarize(const HttpRequest& request, const std::string& ticket, const RespondHttp& respond);
  void Audit(std::string_view account, std::string_view address, const Commands& commands,
             const Nodes::Answers& answers) const;
  void KeepUp();

  Env env_;
  const Reach reach_;
  std::optional<Account> own_;
  Logins logins_;
  LoginThrottle brake_;
  Summaries summaries_{env_.clock, env_.nodes};
  LateResponses late_{env_.scheduler};
  std::unique_ptr<Timer> upkeep_;
};

}  // namespace cloakroom::console
