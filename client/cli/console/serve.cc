#include "client/cli/console/serve.h"

#include <fmt/format.h>
#include <malloc.h>
#include <sys/resource.h>

#include <algorithm>
#include <csignal>
#include <cstdlib>
#include <fstream>
#include <sstream>

#include "client/cli/console/gateway.h"
#include "client/cli/format/time_text.h"
#include "redis_compat/http/http_server.h"
#include "store/base/text/host_name.h"
#include "store/tls/tls_network.h"
#include "store/uv/uv_clock.h"
#include "store/uv/uv_network.h"
#include "store/uv/uv_random.h"

namespace cloakroom::console {
namespace {

constexpr size_t kConnectionsMax = 512;

Result<ListenAddress> AddressOf(const std::string& listen) {
  const bool any_port = listen.ends_with(":0");
  const std::string with_port = any_port ? listen.substr(0, listen.size() - 1) + "1" : listen;
  const std::optional<HostAndPort> split = SplitHostPort(with_port);
  if (!split || split->host.empty())
    return Fail(Code::kInvalid, "--listen takes HOST:PORT, such as 127.0.0.1:8081, not '{}'",
                listen);
  ListenAddress address;
  address.host = HostOf(split->host);
  address.port = any_port ? 0 : split->port;
  return address;
}

Result<Reach> ReachOf(const std::string& host, const Options& options) {
  if (!IsLoopback(host) && options.cert_file.empty() && !options.behind_proxy)
    return Fail(Code::kInvalid,
                "{} is not loopback, so passwords need TLS: add --https-cert and --https-key, or "
                "--behind-proxy",
                host);
  Reach reach{{host}, options.behind_proxy, options.behind_proxy || !IsLoopback(host)};
  for (const std::string& name : options.hosts) {
    if (name.empty() || name.find_first_of("/*, ") != std::string::npos)
      return Fail(Code::kInvalid, "--allow-host takes one name or address, not '{}'", name);
    reach.exposed |= !IsLoopback(reach.hosts.emplace_back(HostOf(name)));
  }
  return reach;
}

Result<TlsContext> HttpsOf(const Options& options) {
  const auto read = [](const std::string& path) -> Result<TlsInput> {
    std::ostringstream text;
    if (!(text << std::ifstream(path).rdbuf())) return Fail(Code::kInvalid, "cannot read {}", path);
    return TlsInput{path, text.str()};
  };
  CertificateOptions files;
  files.clients = ClientCertificates::kIgnored;
  files.sessions_max = kConnectionsMax;
  TRY(files.certificate, read(options.cert_file));
  TRY(files.key, read(options.key_file));
  return TlsContext::OfServer(files);
}

/// Gives libuv's pool many threads, because each pending request to a node occupies one. Their
/// stacks may take half of a limit on the address space. libuv aborts if it cannot start a thread.
Result<void> SizeThreadPool() {
  constexpr rlim_t kThreadsMin = 8;
  constexpr rlim_t kThreadsMax = 128;
  constexpr rlim_t kUsualStackBytes = 8 << 20;
  const auto limit_of = [](auto resource) {
    rlimit limit{};
    return getrlimit(resource, &limit) == 0 ? limit.rlim_cur : RLIM_INFINITY;
  };
  const rlim_t space = std::min(limit_of(RLIMIT_AS), limit_of(RLIMIT_DATA));
  const rlim_t stack = limit_of(RLIMIT_STACK);
  const rlim_t each = stack == RLIM_INFINITY ? kUsualStackBytes : std::max(stack, kUsualStackBytes);
  const rlim_t threads = std::min(space / 2 / each, kThreadsMax);
  if (threads < kThreadsMin)
    return Fail(Code::kUnavailable,
                "the console needs {} MiB of address space, but its limit is {} MiB: raise "
                "`ulimit -v` and `ulimit -d`",
                2 * kThreadsMin * each >> 20, space >> 20);
  setenv("UV_THREADPOOL_SIZE", std::to_string(threads).c_str(), 1);
  mallopt(M_ARENA_MAX, 1);  // glibc would reserve 64 MiB for each further arena
  return {};
}

/// Returns the host name to show in the console's URL. Wildcard addresses are skipped.
std::string ShownHost(const Reach& reach) {
  for (const std::string& host : reach.hosts)
    if (host.find_first_not_of("0.:*") != std::string::npos)
      return host.find(':') == std::string::npos ? host : '[' + host + ']';
  return "localhost";
}

}  // namespace

Result<void> Serve(const Endpoint& endpoint, const Options& options, ReadStatus read) {
  TRY(const ListenAddress address, AddressOf(options.listen));
  TRY(const Reach reach, ReachOf(address.host, options));
  std::optional<TlsContext> https;
  if (!options.cert_file.empty()) {
    TRY(https, HttpsOf(options));
  }
  TRY_VOID(SizeThreadPool());
  UvLoop loop;
  UvClock clock;
  UvRandom random;
  UvNetwork plain(loop);
  TlsLayer tls(loop);
  TlsNetwork network(plain, tls, [&] {
    return TlsNetwork::Choice{https ? &*https : nullptr, TlsSide::kServer};
  });
  Nodes nodes(loop, clock, endpoint, std::move(read));
  const Account own{endpoint.user.empty() ? "default" : endpoint.user, endpoint.password};
  const auto audit = [&clock](std::string_view line) {
    static_cast<void>(
        std::fputs(fmt::format("{} {}\n", DescribeDate(clock.WallMs()), line).c_str(), stderr));
  };
  Gateway gateway({clock, loop, random, nodes, audit}, reach, own);
  HttpServer server({clock, loop, network, kRequestLimits}, kConnectionsMax,
                    [&](const HttpRequest& request, const RespondHttp& respond) {
                      gateway.Handle(request, respond);
                    });
  if (const Result<void> listens = server.Listen(address); !listens)
    return Fail(Code::kUnavailable, "cannot listen on {}: {}; choose another address with --listen",
                options.listen, listens.error().message);
  // Exit immediately on a signal: there is nothing to save, and a thread may be stuck on a hung
  // node.
  for (const int number : {SIGINT, SIGTERM}) loop.OnSignal(number, [] { std::_Exit(0); });
  fmt::print("The console is at {}://{}:{}/\n", https ? "https" : "http", ShownHost(reach),
             server.port());
  static_cast<void>(std::fflush(stdout));
  nodes.AskEach(own, {}, 0, [&](const Nodes::Answers& answers) {
    if (!answers && (answers.error().code != Code::kVerbatim || !own.password.empty()))
      fmt::print(stderr, "cloakroom-cli: warning: {}\n", answers.error().message);
  });
  loop.Run();
  return {};
}

}  // namespace cloakroom::console
