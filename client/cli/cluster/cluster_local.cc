#include "client/cli/cluster/cluster_local.h"

#include <fmt/format.h>
#include <poll.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <chrono>
#include <csignal>
#include <cstddef>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <string_view>
#include <system_error>
#include <utility>
#include <vector>

#include "client/cli/cluster/cluster_link.h"
#include "client/cli/cluster/cluster_moves.h"
#include "client/cli/cluster/cluster_progress.h"
#include "client/cli/cluster/cluster_report.h"
#include "client/cli/format/text_layout.h"
#include "client/link.h"

namespace cloakroom {
namespace {

namespace fs = std::filesystem;

constexpr const char* kLocalHost = "127.0.0.1";
constexpr const char* kLogName = "cloakroom.log";
constexpr int kAwareClientsDistance = 1000;  // the offset of cluster-client-port from port
constexpr int kFormsMs = 15'000;             // tell the user if cluster creation takes longer
constexpr int kCalmLooks = 4;

/// The signals that this process waits for, instead of being interrupted by them.
sigset_t AwaitedSignals() {
  sigset_t signals;
  sigemptyset(&signals);
  for (const int each : {SIGINT, SIGTERM, SIGHUP, SIGCHLD, SIGUSR1}) sigaddset(&signals, each);
  return signals;
}

/// The socket on which the servers report readiness, using systemd's notification protocol.
class ReadySocket {
 public:
  ReadySocket() : file_(socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0)) {
    sockaddr_un address{};
    address.sun_family = AF_UNIX;
    socklen_t size = sizeof(sa_family_t);  // let the kernel choose an abstract socket name
    auto* const any = reinterpret_cast<sockaddr*>(&address);
    // If bind fails, the socket has no name and cannot be used.
    static_cast<void>(bind(file_, any, size));
    size = sizeof address;
    getsockname(file_, any, &size);
    const size_t start = offsetof(sockaddr_un, sun_path) + 1;
    name_ = "@" + std::string(address.sun_path + 1, size > start ? size - start : 0);
  }
  ~ReadySocket() { close(file_); }
  ReadySocket(const ReadySocket&) = delete;
  ReadySocket& operator=(const ReadySocket&) = delete;

  [[nodiscard]] int file() const { return file_; }
  [[nodiscard]] const std::string& name() const { return name_; }

  /// Reads one notification, and returns whether it says that a server is ready.
  [[nodiscard]] bool Take() const {
    std::array<char, 4096> text{};
    const ssize_t size = recv(file_, text.data(), text.size(), 0);
    return size > 0 &&
           std::string_view(text.data(), static_cast<size_t>(size)).starts_with("READY=1");
  }

 private:
  int file_;
  std::string name_;
};

/// Finds the server executable next to this program, or else on the search path.
std::string ServerProgram() {
  std::error_code none;
  const fs::path beside =
      fs::read_symlink("/proc/self/exe", none).replace_filename("cloakroom-server");
  return access(beside.c_str(), X_OK) == 0 ? beside.string() : "cloakroom-server";
}

/// Explains a server's exit status by naming the signal or quoting the last line of its log.
std::string WhyEnded(int status, const std::string& log) {
  if (WIFSIGNALED(status))
    return fmt::format("signal {} ({})", WTERMSIG(status), strsignal(WTERMSIG(status)));
  std::ifstream file(log);
  std::string last;
  for (std::string line; std::getline(file, line);)
    if (!line.empty()) last = line;
  return last;
}

Endpoint LocalEndpoint(int port) {
  return {.host = kLocalHost, .port = port, .timeout = std::chrono::milliseconds(kFormsMs)};
}

Result<ClusterReport> ReportAt(int port) { return ReportOf(LocalEndpoint(port)); }

/// Waits until all expected shards have formed and received their slots.
Result<void> AwaitShards(const LocalClusterOptions& options) {
  const auto wanted = static_cast<size_t>(options.nodes / (1 + options.replicas));
  for (size_t shards = 0; shards < wanted;) {
    TRY_VOID(AwaitMoves(LocalEndpoint(options.port), kFormsMs));
    TRY(const ClusterReport report, ReportAt(options.port));
    shards = report.shards.size();
  }
  return {};
}

/// Whether the node has had contact with all others, and reports all replicas as in sync.
bool IsWhole(const ClusterReport& report) {
  return std::all_of(report.nodes.begin(), report.nodes.end(), [](const ClusterReport::Node& node) {
    return node.since_contact_ms && (!node.shard || node.in_sync);
  });
}

/// Waits until the nodes' reports stop changing, so that the first `cluster status` shows no
/// transient warnings. The wait is limited, because a directory from a larger cluster always has
/// missing nodes.
Result<void> AwaitCalm(const LocalClusterOptions& options) {
  std::string before;
  for (int calm = 0, looks = 0; calm < kCalmLooks && looks < kFormsMs / Progress::kLookEachMs;
       ++looks) {
    std::string told;
    bool is_whole = true;
    for (int i = 0; i < options.nodes; ++i) {
      TRY(const ClusterReport report, ReportAt(options.port + i));
      told += fmt::format("{} {}\n", report.version, fmt::join(report.warnings, " "));
      is_whole = is_whole && IsWhole(report);
    }
    calm = is_whole && told == before ? calm + 1 : 0;
    before = std::move(told);
    poll(nullptr, 0, Progress::kLookEachMs);
  }
  return {};
}

/// Creates a cluster from the nodes, unless they already form one.
Result<void> Found(const LocalClusterOptions& options) {
  std::vector<std::string> meet;
  for (int i = 0; i < options.nodes; ++i) {
    const int port = options.port + i;
    TRY(const ClusterReport report, ReportAt(port));
    if (i == 0) {
      const ClusterReport::Node* const self = report.Find(report.self);
      meet = {"CLUSTER", "MEET", kLocalHost, std::to_string(port),
              std::to_string(self == nullptr ? 0 : self->link_port)};
    }
    if (!report.cluster.empty()) continue;
    TRY_VOID(CallWithProgress(LocalEndpoint(port),
                              i == 0 ? std::vector<std::string>{"CLUSTER", "CREATE"} : meet,
                              kFormsMs));
  }
  if (options.nodes >= 2 * (1 + options.replicas)) TRY_VOID(AwaitShards(options));
  return AwaitCalm(options);
}

/// The child processes: the servers, and a short-lived process that creates the cluster.
class Children {
 public:
  explicit Children(const LocalClusterOptions& options)
      : options_(options), signals_(AwaitedSignals()) {
    sigprocmask(SIG_BLOCK, &signals_, &before_);
    signal_file_ = signalfd(-1, &signals_, SFD_CLOEXEC);
  }
  ~Children() {
    Stop();
    close(signal_file_);
    sigprocmask(SIG_SETMASK, &before_, nullptr);
  }
  Children(const Children&) = delete;
  Children& operator=(const Children&) = delete;

  /// Starts all servers and waits until they are ready. Returns false if a server exits or the user
  /// interrupts.
  [[nodiscard]] bool StartServers();
  /// Creates the cluster. Returns false if that fails or the user interrupts.
  [[nodiscard]] bool MakeCluster();
  /// Blocks until the user interrupts. Even if all servers have exited, SIGUSR1 restarts them.
  void Watch();

 private:
  struct Child {
    pid_t id;
    int port;  // the server's port, or 0 for another child
  };

  /// Calls `run` in a child process that exits together with its parent.
  template <typename Run>
  void Start(int port, Run run) {
    std::fflush(stdout);
    const pid_t parent = getpid();
    const pid_t id = fork();
    if (id != 0) {
      if (id > 0) children_.push_back({id, port});
      return;
    }
    setpgid(0, 0);  // only the parent receives Ctrl-C, and then stops its children
    prctl(PR_SET_PDEATHSIG, SIGTERM);
    sigprocmask(SIG_SETMASK, &before_, nullptr);
    if (getppid() == parent) run();
    std::fflush(stderr);
    _exit(1);
  }

  /// Starts the servers that are not running. They report readiness to `ready_socket`, unless it is
  /// empty.
  void StartMissing(const std::string& ready_socket);
  /// Waits for a signal, and returns whether it is a request to stop.
  [[nodiscard]] bool TakeSignal();
  /// Where the server at `port` keeps its data.
  [[nodiscard]] std::string DirectoryOf(int port) const {
    return options_.directory + "/" + std::to_string(port);
  }
  /// Reaps the child processes that have exited.
  void Reap();
  void Stop();

  const LocalClusterOptions& options_;
  sigset_t signals_;
  sigset_t before_{};
  int signal_file_ = -1;
  std::vector<Child> children_;
  bool failed_ = false;  // a child has ended with an error
};

void Children::StartMissing(const std::string& ready_socket) {
  const std::string program = ServerProgram();
  const std::string replicas = std::to_string(options_.replicas);
  for (int i = 0; i < options_.nodes; ++i) {
    if (std::ranges::count(children_, options_.port + i, &Child::port) > 0) continue;
    const std::string port = std::to_string(options_.port + i);
    const std::string directory = DirectoryOf(options_.port + i);
    std::error_code error;
    fs::create_directories(directory, error);
    Start(options_.port + i, [&] {
      setenv("NOTIFY_SOCKET", ready_socket.c_str(), 1);
      execlp(program.c_str(), "cloakroom-server", "--port", port.c_str(), "--dir",
             directory.c_str(), "--logfile", kLogName, "--supervised",
             ready_socket.empty() ? "no" : "systemd", "--cluster-enabled", "yes",
             "--cluster-replicas", replicas.c_str(), nullptr);
      fmt::print(stderr, "cannot run {}: {}\n", program, std::strerror(errno));
    });
  }
}

bool Children::StartServers() {
  const ReadySocket ready;
  StartMissing(ready.name());
  std::array<pollfd, 2> files = {{{ready.file(), POLLIN, 0}, {signal_file_, POLLIN, 0}}};
  for (int serving = 0; serving < options_.nodes;) {
    if (poll(files.data(), files.size(), -1) < 0) return false;
    if ((files[1].revents & POLLIN) != 0 && (TakeSignal() || failed_)) return false;
    if ((files[0].revents & POLLIN) != 0 && ready.Take()) ++serving;
  }
  return true;
}

bool Children::MakeCluster() {
  // Create the cluster in a child process, so that the user can interrupt the wait for replies.
  Start(0, [this] {
    const Result<void> found = Found(options_);
    if (found) _exit(0);
    fmt::print(stderr, "cloakroom-cli cluster local: {}\n", found.error().message);
  });
  const auto is_busy = [this] {
    return std::any_of(children_.begin(), children_.end(),
                       [](const Child& child) { return child.port == 0; });
  };
  while (is_busy() && !failed_)
    if (TakeSignal()) return false;
  return !failed_;
}

void Children::Watch() {
  while (!TakeSignal()) {
  }
}

bool Children::TakeSignal() {
  signalfd_siginfo taken{};
  if (read(signal_file_, &taken, sizeof taken) != sizeof taken) return errno != EINTR;
  if (taken.ssi_signo != SIGCHLD && taken.ssi_signo != SIGUSR1) return true;
  Reap();
  if (taken.ssi_signo == SIGUSR1) {
    const size_t running = children_.size();
    StartMissing("");
    fmt::print(stderr, "nodes restarted: {}\n", children_.size() - running);
  }
  return false;
}

void Children::Reap() {
  int status = 0;
  for (pid_t id = 0; (id = waitpid(-1, &status, WNOHANG)) > 0;) {
    const auto child = std::find_if(children_.begin(), children_.end(),
                                    [id](const Child& each) { return each.id == id; });
    if (child == children_.end()) continue;
    failed_ = failed_ || !WIFEXITED(status) || WEXITSTATUS(status) != 0;
    if (child->port != 0) {
      const std::string why = WhyEnded(status, DirectoryOf(child->port) + "/" + kLogName);
      fmt::print(stderr, "the node at port {} has ended{}{}\n", child->port,
                 why.empty() ? "" : ": ", why);
    }
    children_.erase(child);
  }
}

void Children::Stop() {
  for (const Child& child : children_) kill(child.id, SIGTERM);
  for (const Child& child : children_) waitpid(child.id, nullptr, 0);
  children_.clear();
}

void PrintWhere(const LocalClusterOptions& options) {
  fmt::print("A cluster of {} nodes runs on this machine. Ctrl-C ends it.\n", options.nodes);
  for (int i = 0; i < options.nodes; ++i) fmt::print("  {}:{}\n", kLocalHost, options.port + i);
  fmt::print("Clients that know Redis Cluster connect to port {}. The data is in {}\n",
             options.port + kAwareClientsDistance, options.directory);
  fmt::print("To restart nodes that have ended: kill -USR1 {}\n", getpid());
  const std::string tool = fmt::format("  {} -p {}", program_invocation_name, options.port);
  fmt::print("\nTry next, in another terminal:\n{}",
             TableText({{tool + " SESSION.CREATE trial ana", "# log a user in"},
                        {tool + " sessions list trial ana", "# her devices"},
                        {tool + " cluster status", "# nodes and shards"},
                        {tool + " console", "# all in a browser"},
                        {tool, "# a prompt"}}));
  std::fflush(stdout);
}

}  // namespace

int RunLocalCluster(const LocalClusterOptions& given) {
  LocalClusterOptions options = given;
  if (options.shards > 0) options.nodes = options.shards * (1 + options.replicas);
  if (options.nodes > kLocalNodesMax) {
    fmt::print(stderr, "cloakroom-cli cluster local: {} nodes are too many, the limit is {}\n",
               options.nodes, kLocalNodesMax);
    return 1;
  }
  std::error_code error;
  const bool is_temporary = options.directory.empty();
  if (is_temporary) {
    std::string path = (fs::temp_directory_path(error) / "cloakroom-cluster-XXXXXX").string();
    if (mkdtemp(path.data()) == nullptr) {
      fmt::print(stderr, "cloakroom-cli cluster local: {}: {}\n", path, std::strerror(errno));
      return 1;
    }
    options.directory = path;
  } else {
    options.directory = fs::absolute(options.directory, error).string();
  }
  bool runs = false;
  {
    Children children(options);
    runs = children.StartServers() && children.MakeCluster();
    if (runs) {
      PrintWhere(options);
      children.Watch();
    }
  }
  if (is_temporary) fs::remove_all(options.directory, error);
  return runs ? 0 : 1;
}

}  // namespace cloakroom
