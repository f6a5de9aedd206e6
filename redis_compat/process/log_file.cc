#include "redis_compat/process/log_file.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/stat.h>
#include <syslog.h>
#include <unistd.h>

#include <array>
#include <atomic>
#include <cerrno>
#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <ctime>
#include <memory>
#include <utility>

#include "store/base/format.h"
#include "store/base/log.h"
#include "store/uv/line_writer.h"
#include "store/uv/uv_clock.h"

namespace cloakroom {
namespace {

/// Writes log lines to a file. A write error is ignored, because there is nowhere to report it.
void WriteLines(int file, std::string_view lines) {
  while (!lines.empty()) {
    const ssize_t written = write(file, lines.data(), lines.size());
    if (written < 0 && errno == EINTR) continue;
    if (written <= 0) return;
    lines.remove_prefix(static_cast<size_t>(written));
  }
}

/// Appends lines to a log file. If the file is moved or deleted, the next write recreates it.
class LogFile {
 public:
  explicit LogFile(std::string path) : path_(std::move(path)) {}
  ~LogFile() {
    if (file_ >= 0) close(file_);
  }
  LogFile(const LogFile&) = delete;
  LogFile& operator=(const LogFile&) = delete;

  /// Opens or creates the log file. On failure, keeps the current file open, sets errno and returns
  /// false.
  [[nodiscard]] bool Open() {
    const int file =
        open(path_.c_str(), O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC, S_IRUSR | S_IWUSR);
    if (file < 0) return false;
    if (file_ >= 0) close(file_);
    file_ = file;
    // Restrict an existing log file that is accessible to all users. A file with only group
    // permissions is left alone, because those were set deliberately.
    if (fstat(file, &opened_) == 0 && S_ISREG(opened_.st_mode) && (opened_.st_mode & S_IRWXO) != 0)
      static_cast<void>(fchmod(file, S_IRUSR | S_IWUSR));
    return true;
  }

  void Append(std::string_view lines) {
    if (WasReplaced()) static_cast<void>(Open());
    WriteLines(file_, lines);
  }

 private:
  [[nodiscard]] bool WasReplaced() const {
    struct stat found {};
    return stat(path_.c_str(), &found) != 0 || found.st_ino != opened_.st_ino ||
           found.st_dev != opened_.st_dev;
  }

  std::string path_;
  int file_ = -1;
  struct stat opened_ {};
};

LineWriter* line_writer = nullptr;
// Syslog has its own writer, because syslog() blocks while the daemon waits for its disk.
LineWriter* syslog_writer = nullptr;
std::atomic<size_t> dropped_lines = 0;

void WriteLine(LogLevel level, std::string_view line) {
  constexpr std::string_view kMarks = ".-*#";
  const TimeMs now_ms = UvClock().WallMs();
  const time_t seconds = now_ms / 1000;
  tm local{};
  localtime_r(&seconds, &local);
  std::array<char, 32> date{};
  std::strftime(date.data(), date.size(), "%d %b %Y %H:%M:%S", &local);
  std::string lines;
  const auto append = [&](char mark, std::string_view text) {
    AppendFormat(lines, "{}:M {}.{:03} {} {}\n", getpid(), date.data(), now_ms % 1000, mark, text);
  };
  const size_t dropped = dropped_lines.exchange(0);
  if (dropped > 0) append('#', fmt::format("{} lines were dropped: the log was blocked", dropped));
  append(kMarks[static_cast<size_t>(level)], line);
  std::fflush(stdout);  // keep buffered output ahead of this log line
  if (!line_writer->Write(lines)) dropped_lines += dropped + 1;
}

/// Sends queued log entries to syslog. Each is a LogLevel digit followed by a NUL-terminated
/// message.
void SendToSyslog(std::string_view entries) {
  constexpr int kPriorities[] = {LOG_DEBUG, LOG_INFO, LOG_NOTICE, LOG_WARNING};
  for (; !entries.empty(); entries.remove_prefix(entries.find('\0') + 1))
    syslog(kPriorities[entries[0] - '0'], "%s", &entries[1]);
}

void WriteLineAndSyslog(LogLevel level, std::string_view line) {
  WriteLine(level, line);
  const std::string entry =
      fmt::format("{}{}{}", static_cast<int>(level), line.substr(0, line.find('\0')), '\0');
  static_cast<void>(syslog_writer->Write(entry));
}

void OpenSyslog(const Settings& settings) {
  constexpr int kFacilities[] = {LOG_USER,   LOG_LOCAL0, LOG_LOCAL1, LOG_LOCAL2, LOG_LOCAL3,
                                 LOG_LOCAL4, LOG_LOCAL5, LOG_LOCAL6, LOG_LOCAL7};
  // The identifier is never freed, because openlog() keeps a pointer to it.
  static auto* const ident = new std::string;
  *ident = settings.syslog_ident;
  openlog(ident->c_str(), LOG_PID | LOG_NDELAY, kFacilities[settings.syslog_facility]);
  syslog_writer = new LineWriter(SendToSyslog);
}

}  // namespace

void FlushLog() {
  for (LineWriter* const writer : {line_writer, syslog_writer})
    if (writer != nullptr) writer->Flush(std::chrono::seconds(1));
}

Result<void> OpenLog(const Settings& settings) {
  const std::string& path = settings.log_file;
  if (path.empty()) {
    line_writer = new LineWriter(std::bind_front(WriteLines, STDOUT_FILENO));
  } else {
    auto file = std::make_shared<LogFile>(path);
    if (!file->Open())
      return Fail(Code::kInvalid, "Can't open the log file '{}': {}", path, std::strerror(errno));
    line_writer = new LineWriter(std::bind_front(&LogFile::Append, std::move(file)));
  }
  std::atexit(FlushLog);
  if (settings.syslog) OpenSyslog(settings);
  SetLogSink(settings.syslog ? WriteLineAndSyslog : WriteLine);
  return {};
}

}  // namespace cloakroom
