#include "redis_compat/log_file.h"

#include <fcntl.h>
#include <spdlog/details/null_mutex.h>
#include <spdlog/sinks/base_sink.h>
#include <spdlog/sinks/stdout_sinks.h>
#include <spdlog/spdlog.h>
#include <sys/stat.h>
#include <syslog.h>
#include <unistd.h>

#include <cerrno>
#include <chrono>
#include <cstring>
#include <memory>
#include <utility>

#include "store/base/log.h"

namespace cloakroom {
namespace {

/// The path is checked again only after a pause of this length between two lines. Nobody can move
/// the file and cause another line so quickly.
constexpr std::chrono::microseconds kCheckPause{10};

/// Appends lines to the file at a path. If the file was moved or removed, the next line begins a
/// new one there.
class LogFile final : public spdlog::sinks::base_sink<spdlog::details::null_mutex> {
 public:
  explicit LogFile(std::string path) : path_(std::move(path)) {}
  ~LogFile() override {
    if (file_ >= 0) close(file_);
  }
  LogFile(const LogFile&) = delete;
  LogFile& operator=(const LogFile&) = delete;

  /// Opens the file at the path, and creates it if there is none. Returns false, and keeps the
  /// present file, if that fails; errno says why.
  [[nodiscard]] bool Open() {
    const int file =
        open(path_.c_str(), O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC, S_IRUSR | S_IWUSR);
    if (file < 0) return false;
    if (file_ >= 0) close(file_);
    file_ = file;
    // An older file may be readable for everybody. The rights of its group are kept, because
    // somebody has set them.
    if (fstat(file, &opened_) == 0 && S_ISREG(opened_.st_mode) && (opened_.st_mode & S_IRWXO) != 0)
      static_cast<void>(fchmod(file, S_IRUSR | S_IWUSR));
    return true;
  }

 private:
  void sink_it_(const spdlog::details::log_msg& message) override {
    // Of a burst of lines, only the first one checks the path.
    if (std::chrono::abs(message.time - examined_) > kCheckPause) {
      examined_ = message.time;
      if (WasReplaced()) static_cast<void>(Open());
    }
    spdlog::memory_buf_t line;
    formatter_->format(message, line);
    static_cast<void>(
        !write(file_, line.data(), line.size()));  // there is no place to report an error
  }
  void flush_() override {}

  [[nodiscard]] bool WasReplaced() const {
    struct stat found {};
    return stat(path_.c_str(), &found) != 0 || found.st_ino != opened_.st_ino ||
           found.st_dev != opened_.st_dev;
  }

  std::string path_;
  int file_ = -1;
  struct stat opened_ {};
  spdlog::log_clock::time_point examined_{};  // the time of the last check of the path
};

void WriteLine(LogLevel level, std::string_view line) {
  constexpr std::string_view kMarks = ".-*#";
  spdlog::default_logger_raw()->log(spdlog::level::info, "{} {}",
                                    kMarks[static_cast<size_t>(level)], line);
}

void WriteLineAndSyslog(LogLevel level, std::string_view line) {
  constexpr int kPriorities[] = {LOG_DEBUG, LOG_INFO, LOG_NOTICE, LOG_WARNING};
  WriteLine(level, line);
  syslog(kPriorities[static_cast<size_t>(level)], "%.*s", static_cast<int>(line.size()),
         line.data());
}

void OpenSyslog(const Settings& settings) {
  constexpr int kFacilities[] = {LOG_USER,   LOG_LOCAL0, LOG_LOCAL1, LOG_LOCAL2, LOG_LOCAL3,
                                 LOG_LOCAL4, LOG_LOCAL5, LOG_LOCAL6, LOG_LOCAL7};
  static auto* const ident = new std::string;  // openlog keeps the pointer
  *ident = settings.syslog_ident;
  openlog(ident->c_str(), LOG_PID | LOG_NDELAY, kFacilities[settings.syslog_facility]);
}

}  // namespace

Result<void> OpenLog(const Settings& settings) {
  const std::string& path = settings.log_file;
  spdlog::sink_ptr sink;
  if (path.empty()) {
    sink = std::make_shared<spdlog::sinks::stdout_sink_st>();
  } else {
    auto file = std::make_shared<LogFile>(path);
    if (!file->Open())
      return Fail(Code::kInvalid, "Can't open the log file '{}': {}", path, std::strerror(errno));
    sink = std::move(file);
  }
  auto logger = std::make_shared<spdlog::logger>("", std::move(sink));
  logger->set_pattern("%P:M %d %b %Y %H:%M:%S.%e %v");
  logger->flush_on(spdlog::level::trace);
  spdlog::set_default_logger(std::move(logger));
  if (settings.syslog) OpenSyslog(settings);
  SetLogSink(settings.syslog ? WriteLineAndSyslog : WriteLine);
  return {};
}

}  // namespace cloakroom
