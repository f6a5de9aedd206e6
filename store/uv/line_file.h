#pragma once

#include <memory>
#include <string>
#include <string_view>

#include "store/base/result.h"
#include "store/env/line_sink.h"

namespace cloakroom {

class LineWriter;

/// Appends lines to a file or named pipe on its own thread. It reopens the path when the file has
/// been renamed or removed, so log rotation needs no signal. A failed write leaves no partial line.
class LineFile final : public LineSink {
 public:
  /// Creates the file with mode 0640 if it is missing.
  ///   errors  kIo  it cannot be opened for writing
  [[nodiscard]] static Result<std::unique_ptr<LineFile>> Open(const std::string& path);
  /// Waits up to two seconds for the queued lines.
  ~LineFile() override;

  // LineSink
  void Append(std::string_view lines) override;
  [[nodiscard]] Losses losses() const override;

 private:
  class File;
  explicit LineFile(std::shared_ptr<File> file);

  std::shared_ptr<File> file_;  // shared with the thread, which may never return
  LineWriter* const writer_;
};

}  // namespace cloakroom
