// The entry point of cloakroom-server. Sets up the process, the shard and the server.

#include <fcntl.h>
#include <limits.h>
#include <sys/file.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "redis_compat/command/cluster/cluster_control.h"
#include "redis_compat/command/server_control.h"
#include "redis_compat/command/versions.h"
#include "redis_compat/config/cluster_secrets.h"
#include "redis_compat/config/config_arguments.h"
#include "redis_compat/config/config_file.h"
#include "redis_compat/config/missing_values.h"
#include "redis_compat/connections/listening/file_limit.h"
#include "redis_compat/connections/listening/server_tls.h"
#include "redis_compat/connections/server_env.h"
#include "redis_compat/http/admin_pages.h"
#include "redis_compat/http/http_server.h"
#include "redis_compat/process/command_line.h"
#include "redis_compat/process/data_files.h"
#include "redis_compat/process/first_state.h"
#include "redis_compat/process/log_file.h"
#include "redis_compat/process/parent_watch.h"
#include "redis_compat/process/supervisor.h"
#include "redis_compat/server/assembly.h"
#include "store/base/format.h"
#include "store/base/log.h"
#include "store/base/wipe_stack.h"
#include "store/persistence/directory_files.h"
#include "store/persistence/past_sessions.h"
#include "store/uv/core_dump.h"
#include "store/uv/line_file.h"
#include "store/uv/out_of_memory.h"
#include "store/uv/uv_clock.h"
#include "store/uv/uv_disk.h"
#include "store/uv/uv_huge_pages.h"
#include "store/uv/uv_loop.h"
#include "store/uv/uv_network.h"
#include "store/uv/uv_process.h"
#include "store/uv/uv_random.h"
#include "store/uv/uv_side_loop.h"

// Options of jemalloc. There is one arena, because one thread allocates nearly everything. By
// default, blocks above 8 MB have an arena of their own, and free() then waits while their memory
// goes back to the kernel. Freed memory is returned within a second or two. The server's
// housekeeping triggers that even if nothing is allocated.
#define CLOAKROOM_MALLOC_OPTIONS \
  "narenas:1,oversize_threshold:0,background_thread:false,dirty_decay_ms:1000,muzzy_decay_ms:0"
extern "C" {
extern const char* malloc_conf;
const char* malloc_conf = CLOAKROOM_MALLOC_OPTIONS;
}

namespace cloakroom {
namespace {

/// jemalloc normally retains the address space of freed memory. Under an rlimit it must unmap that
/// space, or the tables could not map their own memory. This function runs before any library is
/// initialized, and so before the first malloc.
__attribute__((no_sanitize("address", "thread"))) void ChooseMallocOptions() {
  for (int i = 0; i < 2; ++i) {
    rlimit limit;
    if (getrlimit(i == 0 ? RLIMIT_AS : RLIMIT_DATA, &limit) == 0 && limit.rlim_cur != RLIM_INFINITY)
      malloc_conf = CLOAKROOM_MALLOC_OPTIONS ",retain:false";
  }
}
__attribute__((section(".preinit_array"),
               used)) void (*choose_malloc_options)() = ChooseMallocOptions;

/// Opens /dev/null for any closed standard stream. Otherwise a data file or socket could get that
/// descriptor and receive log lines.
void OpenStandardStreams() {
  for (int stream = STDIN_FILENO; stream <= STDERR_FILENO; ++stream)
    if (fcntl(stream, F_GETFD) < 0 && open("/dev/null", O_RDWR) < 0) return;
}

Result<void> Daemonize() {
  const pid_t child = fork();
  if (child < 0) return Fail(Code::kUnavailable, "Can't fork: {}", std::strerror(errno));
  if (child > 0) _exit(0);
  setsid();
  const int null = open("/dev/null", O_RDWR);
  if (null < 0) return Fail(Code::kUnavailable, "Can't open /dev/null: {}", std::strerror(errno));
  dup2(null, STDIN_FILENO);
  dup2(null, STDOUT_FILENO);
  dup2(null, STDERR_FILENO);
  if (null > STDERR_FILENO) close(null);
  return {};
}

constexpr TimeMs kLockWaitMs = 2000;
constexpr TimeMs kLockRetryMs = 10;

/// Locks the data directory, because two servers would destroy each other's files. Servers that
/// keep nothing on disk may share a directory.
///
/// For these servers, and for tools that only read, the directory may be read-only. Then they lock
/// an existing lock file, and run without a lock if there is none.
class DirectoryLock {
 public:
  /// Acquires the directory lock, which is held until the process exits.
  [[nodiscard]] Result<void> Take(const Settings& settings, const DataRequest& request) {
    const bool shares = !request.is_tool() && !settings.persistence.keeps();
    path_ = PathIn(settings.persistence.directory, file_name::kLock);
    int kind = shares ? LOCK_SH : LOCK_EX;
    is_new_ = access(path_.c_str(), F_OK) != 0;
    file_ = open(path_.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, S_IRUSR | S_IWUSR);
    if (file_ < 0 && (shares || request.only_reads()) &&
        (errno == EACCES || errno == EROFS || errno == EPERM)) {
      file_ = open(path_.c_str(), O_RDONLY | O_CLOEXEC);
      if (file_ < 0) return {};
      kind = LOCK_SH;  // some file systems grant LOCK_EX only for files opened for writing
    }
    if (file_ < 0) return Fail(Code::kIo, "cannot open {}: {}", path_, std::strerror(errno));
    // A server that was just stopped may still hold the lock for a moment.
    Result<void> locked = Lock(kind);
    for (TimeMs waited = 0; !locked && waited < kLockWaitMs; waited += kLockRetryMs) {
      UvClock::Sleep(kLockRetryMs);
      locked = Lock(kind);
    }
    return locked;
  }
  /// Whether the lock file was missing, as in a directory that no server has used.
  [[nodiscard]] bool is_new() const { return is_new_; }
  /// Makes a shared lock exclusive, because the server begins to keep its state on disk.
  ///   errors  kUnavailable  another server uses the directory
  [[nodiscard]] Result<void> Claim() {
    if (exclusive_ || file_ < 0) return {};
    Result<void> locked = Lock(LOCK_EX);
    if (!locked)
      static_cast<void>(Lock(LOCK_SH));  // the failed attempt has released the shared lock
    return locked;
  }
  /// Returns a number that differs between copies of the data directory. The lock file is never
  /// written, so its inode changes only when the file is copied or gets a new owner.
  [[nodiscard]] uint64_t Stamp() const {
    struct stat status {};
    if (fstat(file_, &status) != 0) return 0;
    return status.st_ino + static_cast<uint64_t>(status.st_ctim.tv_sec) * 1'000'000'000 +
           static_cast<uint64_t>(status.st_ctim.tv_nsec);
  }

 private:
  [[nodiscard]] Result<void> Lock(int kind) {
    if (flock(file_, kind | LOCK_NB) == 0) {
      exclusive_ = kind == LOCK_EX;
      return {};
    }
    return Fail(Code::kUnavailable,
                "another cloakroom-server uses this data directory ({} is locked): choose another "
                "one with --dir",
                AbsolutePath(path_));
  }

  std::string path_;
  int file_ = -1;
  bool exclusive_ = false;
  bool is_new_ = false;
};

/// The file with the process id. It is removed when the process ends.
class PidFile {
 public:
  explicit PidFile(std::string path) : path_(std::move(path)) {
    if (path_.empty()) return;
    const int file =
        open(path_.c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, S_IRUSR | S_IWUSR);
    if (file < 0) {
      Log(LogLevel::kWarning, "Failed to write PID file '{}': {}", path_, std::strerror(errno));
      path_.clear();
      return;
    }
    dprintf(file, "%d\n", static_cast<int>(getpid()));
    close(file);
  }
  ~PidFile() {
    if (!path_.empty()) unlink(path_.c_str());
  }
  PidFile(const PidFile&) = delete;
  PidFile& operator=(const PidFile&) = delete;

 private:
  std::string path_;
};

/// Changes to the working directory, daemonizes, locks the data directory and opens the log. Each
/// step may depend on the ones before it.
Result<void> PrepareProcess(const Settings& settings, const DataRequest& request,
                            const Supervisor& supervisor, DirectoryLock& lock) {
  if (!settings.dir.empty() && chdir(settings.dir.c_str()) != 0)
    return Fail(Code::kInvalid, "Can't chdir to '{}': {}", settings.dir, std::strerror(errno));
  if (settings.cluster.enabled && !request.is_tool())
    TRY_VOID(ReadClusterSecrets(settings.cluster.secret_file));
  if (settings.daemonize && !supervisor.present()) TRY_VOID(Daemonize());
  if (!settings.test_mode) TRY_VOID(lock.Take(settings, request));
  TRY_VOID(OpenLog(settings));
  SetLogLevel(settings.log_level);
  ReportFailedAllocations(FlushLog);
  std::signal(SIGHUP, SIG_IGN);
  return {};
}

/// Makes SIGTERM and SIGINT end the process at once, until the event loop handles them. That is
/// safe, because no client is served yet. The kernel ignores these signals for the first process of
/// a container unless it has handlers.
void ExitOnSignal() {
  const auto end = [](int /*signal*/) { _exit(0); };
  std::signal(SIGTERM, end);
  std::signal(SIGINT, end);
}

std::string Where(const Settings& settings) {
  std::vector<std::string> places;
  if (settings.port != 0) places.push_back(fmt::format("port {}", settings.port));
  if (settings.tls.port != 0) places.push_back(fmt::format("tls-port {}", settings.tls.port));
  if (!settings.unix_socket.empty()) places.push_back("the unix socket " + settings.unix_socket);
  return JoinText(places, " and ");
}

/// Listens at admin-port, if there is one.
Result<void> ListenForAdmin(const Settings& settings, HttpServer& admin) {
  if (!settings.admin_socket.empty()) {
    ListenAddress address;
    address.path = settings.admin_socket;
    address.path_mode = settings.unix_socket_mode;
    address.path_group = settings.unix_socket_group;
    if (const Result<void> done = admin.Listen(address); !done)
      return Fail(done.error().code, "Could not listen on admin-unixsocket {}: {}", address.path,
                  done.error().message);
  }
  if (settings.admin_port == 0) return {};
  for (const std::string& host : settings.admin_bind)
    if (const Result<void> done = admin.Listen(host, settings.admin_port); !done)
      return Fail(done.error().code, "Could not listen on admin-port {}:{}: {}", host,
                  settings.admin_port, done.error().message);
  Log(LogLevel::kNotice, "Serving metrics and health checks on admin-port {}", settings.admin_port);
  return {};
}

/// Opens the audit log. Returns nullptr if none is configured.
Result<std::unique_ptr<LineFile>> OpenAuditLog(const Settings& settings) {
  if (settings.audit_log.empty()) return nullptr;
  Result<std::unique_ptr<LineFile>> file = LineFile::Open(settings.audit_log);
  if (!file) return Fail(file.error().code, "audit-log: {}", file.error().message);
  return file;
}

/// Runs the server, or the tool that the command line selects. Every object that holds passwords or
/// random bytes for tokens lives on the heap, which is excluded from core dumps.
Result<void> Serve(Invocation& invocation, const Supervisor& supervisor, DirectoryLock& lock) {
  // This reference to the settings is valid only until `server` is constructed.
  const Settings& settings = invocation.server.config.settings();
  UvProcess process;
  // Raise the open file limit first, because the event loop needs file descriptors too.
  if (!invocation.data.is_tool()) TRY_VOID(ReserveFiles(process, settings));
  UvLoop loop;
  UvClock clock;
  const auto random = std::make_unique<UvRandom>();
  UvNetwork network(loop);
  UvDisk disk(loop);
  // Later starts will find the lock file, so record now that a snapshot was copied here on its own.
  if (const std::string& path = settings.persistence.directory;
      lock.is_new() &&
      HasLoneSnapshot(disk, path, path + "/" + settings.persistence.log_name).value_or(false))
    static_cast<void>(SetPastMark(disk, path, true));
  if (invocation.data.is_tool())
    return RunDataTool(disk, clock, *random, settings, invocation.data);
  ExitOnSignal();
  const auto tls = std::make_unique<ServerTls>(clock, loop, network);
  TRY_VOID(tls->Start(settings));
  supervisor.Loading();
  const UvHugePages huge_pages(loop);
  UvSideLoop side_loop;
  Assembly::Directory directory{.stamp = lock.Stamp(), .claim = [&lock] { return lock.Claim(); }};
  Disk* const data_disk = settings.test_mode ? nullptr : &disk;
  if (data_disk != nullptr) {
    TRY_VOID(SkipRepeatedRollback(disk, settings, invocation.data));
    directory.until = invocation.data.until;
    TRY(directory.first, FindFirstState(disk, settings, invocation.data));
  }
  const std::vector<std::string> rollback =
      RollbackOptions(invocation.data, settings, directory.first.backup_is_copy);
  invocation.server.supervisor = supervisor.name();
  invocation.server.executable = AbsolutePath("/proc/self/exe");
  invocation.server.directory = AbsolutePath(".");
  TRY(const std::unique_ptr<LineFile> audit_file, OpenAuditLog(settings));
  TRY(const std::unique_ptr<Assembly> assembly,
      Assembly::Make({clock, *random, loop, network, process, data_disk, tls.get(), &side_loop,
                      audit_file.get()},
                     std::move(invocation.server), invocation.registry, std::move(directory)));
  Server* const server = &assembly->server();
  AdminPages pages(clock, server->control(), server->dispatcher());
  HttpServer admin({clock, loop, tls->for_admin()}, kAdminConnectionsMax,
                   [&pages](const HttpRequest& request) { return pages.Answer(request); });
  TRY_VOID(ListenForAdmin(server->settings(), admin));
  Result<void> ended;
  server->OnFailed([&](const Error& error) {
    ended = tl::unexpected(error);
    loop.Stop();
  });
  server->OnReady([&] {
    RememberRollback(disk, server->settings(), invocation.data);
    if (!rollback.empty()) server->dispatcher().services().audit().RecordRollback(rollback);
    if (server->control().cluster != nullptr && !invocation.data.recover_from.empty()) {
      const Result<JobId> founded = server->control().cluster->requests().Create();
      LogLine(LogLevel::kWarning, founded ? "--recover-from creates a new cluster with this node"
                                          : "No cluster was created: " + founded.error().message);
    }
    Log(LogLevel::kNotice, "Ready to accept connections on {}", Where(server->settings()));
    supervisor.Ready();
  });
  TRY_VOID(server->Start());

  const PidFile pid_file(server->settings().pid_file);
  const auto on_signal = [&server](const char* name) {
    return [&server, name] {
      Log(LogLevel::kWarning, "Received {} scheduling shutdown...", name);
      server->SaveAndStop();
    };
  };
  loop.OnSignal(SIGTERM, on_signal("SIGTERM"));
  loop.OnSignal(SIGINT, on_signal("SIGINT"));
  const ParentWatch parent(loop, server->settings().parent_pid, [server] {
    Log(LogLevel::kWarning, "The parent process (parent-pid) has exited");
    server->Stop();
  });
  server->OnStopped([&loop] { loop.Stop(); });
  loop.Run();
  supervisor.Stopping();
  if (ended) Log(LogLevel::kWarning, "Cloakroom is now ready to exit, bye bye...");
  return ended;
}

int Main(std::vector<std::string> arguments) {
  if (arguments.size() == 1 && (arguments[0] == "-v" || arguments[0] == "--version")) {
    std::printf("Cloakroom server v=%s (as Redis %s) bits=%zu commit=%s\n",
                kCloakroomVersion.data(), kRedisVersion.data(), sizeof(void*) * 8,
                kCloakroomCommit.data());
    return 0;
  }
  if (arguments.size() == 1 && (arguments[0] == "-h" || arguments[0] == "--help")) {
    std::fputs(HelpText(), stdout);
    return 0;
  }
  const MissingValues missing(arguments, [](std::string_view each) { return IsDataOption(each); });
  const Result<std::unique_ptr<Invocation>> read =
      missing.exposes_secret() ? Fail(Code::kInvalid, "an option has no value")
                               : ReadCommandLine(std::move(arguments));
  if (!read) {
    std::fprintf(stderr, "\n*** FATAL CONFIG FILE ERROR (Cloakroom %s) ***\n%s\n",
                 kCloakroomVersion.data(), missing.Explain(read.error().message).c_str());
    return 1;
  }
  WipeStack();
  Invocation& invocation = **read;
  const Settings& settings = invocation.server.config.settings();
  const Supervisor supervisor(settings.supervision);
  DirectoryLock lock;
  if (const Result<void> ready = PrepareProcess(settings, invocation.data, supervisor, lock);
      !ready) {
    std::fprintf(stderr, "%s\n", missing.Explain(ready.error().message).c_str());
    return 1;
  }
  if (!invocation.data.is_tool()) {
    Log(LogLevel::kNotice, "Cloakroom {} starting, pid {}", kCloakroomVersion, getpid());
    if (settings.test_mode)
      Log(LogLevel::kWarning,
          "TEST MODE: nothing is saved, and clients can erase all data and advance time. Never use "
          "test-mode in production");
    if (settings.syslog)
      Log(LogLevel::kNotice, "syslog-enabled: log lines also go to syslog, with the identifier {}",
          settings.syslog_ident);
    for (const ConfigReader::Remark& remark : invocation.remarks)
      LogLine(remark.level, remark.text);
  }
  // Read this setting now, because Serve() moves the settings away.
  const bool has_log_on_stdout = settings.log_file.empty();
  if (const Result<void> served = Serve(invocation, supervisor, lock); !served) {
    const std::string message = missing.Explain(served.error().message);
    Log(LogLevel::kWarning, "{}", message);
    // Also print the error to stderr, because a terminal or systemd's journal does not show the log
    // file.
    if (!has_log_on_stdout) std::fprintf(stderr, "%s\n", message.c_str());
    return 1;
  }
  return 0;
}

}  // namespace
}  // namespace cloakroom

int main(int argc, char** argv) {
  // Make a write to a closed pipe, or beyond the file size limit, return an error instead of
  // killing the process.
  std::signal(SIGPIPE, SIG_IGN);
  std::signal(SIGXFSZ, SIG_IGN);
  cloakroom::OpenStandardStreams();
  cloakroom::KeepHeapOutOfCoreDumps();
  std::vector<std::string> arguments(argv + 1, argv + argc);
  cloakroom::HideSecretArguments({argv + 1, argv + argc});
  return cloakroom::Main(std::move(arguments));
}
