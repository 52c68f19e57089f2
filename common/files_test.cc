// Reading files that people name, and replacing them.
#include <fcntl.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>
#include <sstream>

#include "common/file_descriptor.h"
#include "common/input_file.h"
#include "common/replacement_file.h"

namespace whale::files_test {
namespace {

using testing::HasSubstr;

class FilesTest : public testing::Test {
 protected:
  FilesTest() {
    std::string name = testing::TempDir() + "/files-XXXXXX";
    EXPECT_NE(mkdtemp(name.data()), nullptr);
    folder_ = name;
  }
  ~FilesTest() override { std::filesystem::remove_all(folder_); }

  std::string Path(const std::string& name) const {
    return folder_ + "/" + name;
  }
  std::string Make(const std::string& name, const std::string& text) const {
    std::ofstream(Path(name), std::ios::binary) << text;
    return Path(name);
  }
  std::string Contents(const std::string& name) const {
    std::ostringstream text;
    text << std::ifstream(Path(name), std::ios::binary).rdbuf();
    return text.str();
  }
  size_t FileCount() const {
    const std::filesystem::directory_iterator files(folder_);
    return static_cast<size_t>(std::distance(begin(files), end(files)));
  }

  std::string folder_;
};

std::string ReasonNotToRead(const std::string& path) {
  return std::string(ReadText(path).status().message());
}

TEST_F(FilesTest, TextIsReadWithoutItsByteOrderMark) {
  EXPECT_EQ(*ReadText(Make("plain", "a\r\nb")), "a\r\nb");
  EXPECT_EQ(*ReadText(Make("marked", "\xEF\xBB\xBFname")), "name");
  const std::string utf16("\xFF\xFEn\0\xF6\0", 6);
  EXPECT_EQ(*ReadText(Make("utf16", utf16)), "n\xC3\xB6");
  EXPECT_EQ(*ReadBinary(Path("utf16")), utf16);
  EXPECT_EQ(*ReadText(Make("empty", "")), "");
  const std::string large(300'000, 'x');
  EXPECT_EQ(*ReadText(Make("large", large)), large);
}

TEST_F(FilesTest, TextThatCannotBeReadIsRefusedWithTheReason) {
  EXPECT_EQ(ReasonNotToRead(folder_),
            "cannot read " + folder_ + ": is a directory");
  EXPECT_THAT(ReasonNotToRead(Path("absent")), HasSubstr("No such file"));
  EXPECT_THAT(ReasonNotToRead(Make("utf16",
                                   "\xFF\xFE"
                                   "a")),
              HasSubstr("utf16: line 1 is not valid UTF-16"));
  EXPECT_THAT(ReasonNotToRead("/dev/zero"), HasSubstr("larger than 16 MiB"));
}

// Page 0 of a process is never mapped: an error in the middle of a file.
TEST_F(FilesTest, ErrorWhileReadingIsReported) {
  auto file = InputFile::Open("/proc/self/mem");
  ASSERT_TRUE(file.ok()) << file.status();
  char byte;
  EXPECT_THAT(std::string(file->Read(&byte, 1).status().message()),
              HasSubstr("cannot read /proc/self/mem: Input/output error"));
}

TEST_F(FilesTest, OldFileStaysUntilTheNewOneIsCommitted) {
  const std::string path = Make("file", "old");
  {
    auto file = ReplacementFile::Create(path);
    ASSERT_TRUE(file.ok()) << file.status();
    ASSERT_TRUE(file->Write("half of the n").ok());
    // A killed process leaves nothing if the file system can do that.
    const FileDescriptor nameless(
        open(folder_.c_str(), O_TMPFILE | O_WRONLY | O_CLOEXEC, 0600));
    EXPECT_EQ(FileCount(), nameless.valid() ? 1 : 2);
  }
  EXPECT_EQ(Contents("file"), "old");
  EXPECT_EQ(FileCount(), 1);
  ASSERT_TRUE(ReplaceFile(path, "new").ok());
  EXPECT_EQ(Contents("file"), "new");
  EXPECT_EQ(FileCount(), 1);
}

TEST_F(FilesTest, ReplacementKeepsPermissionsAndLinks) {
  const std::string path = Make("file", "old");
  chmod(path.c_str(), 0640);
  ASSERT_EQ(symlink("file", Path("link").c_str()), 0);
  ASSERT_TRUE(ReplaceFile(Path("link"), "new").ok());
  EXPECT_TRUE(std::filesystem::is_symlink(Path("link")));
  EXPECT_EQ(Contents("file"), "new");
  struct stat info;
  ASSERT_EQ(stat(path.c_str(), &info), 0);
  EXPECT_EQ(info.st_mode & 0777, 0640);
  ASSERT_TRUE(ReplaceFile(Path("private"), "token", 0600).ok());
  ASSERT_EQ(stat(Path("private").c_str(), &info), 0);
  EXPECT_EQ(info.st_mode & 0777, 0600);
}

TEST_F(FilesTest, DevicesAreWrittenDirectly) {
  EXPECT_TRUE(ReplaceFile("/dev/null", "text").ok());
  EXPECT_TRUE(std::filesystem::is_character_file("/dev/null"));
  EXPECT_EQ(ReplaceFile("/dev/full", "text").message(),
            "cannot write /dev/full: No space left on device");
}

TEST_F(FilesTest, FileThatCannotBeWrittenIsRefusedWithTheReason) {
  EXPECT_EQ(ReplaceFile(folder_, "text").message(),
            "cannot write " + folder_ + ": is a directory");
  EXPECT_THAT(std::string(ReplaceFile(Path("no/file"), "text").message()),
              HasSubstr("No such file"));
}

}  // namespace
}  // namespace whale::files_test
