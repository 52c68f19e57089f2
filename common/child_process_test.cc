#include "common/child_process.h"

#include <fcntl.h>
#include <gtest/gtest.h>
#include <signal.h>

#include "common/input_file.h"

namespace whale::child_process_test {
namespace {

ChildProcess Shell(const std::string& script, const std::string& output = "") {
  auto child = ChildProcess::Start({.arguments = {"sh", "-c", script},
                                    .environment = {"NAME=value"},
                                    .output_path = output});
  EXPECT_TRUE(child.ok()) << child.status();
  return *std::move(child);
}

TEST(ChildProcess, SaysHowItEnded) {
  ChildProcess child = Shell("exit 3");
  ASSERT_TRUE(child.WaitFor(absl::InfiniteDuration()));
  EXPECT_FALSE(child.killed());
  EXPECT_EQ(child.exit_code(), 3);
  EXPECT_EQ(child.HowItEnded(), "exit code 3");
}

TEST(ChildProcess, IsKilledBySignalsOnly) {
  ChildProcess child = Shell("while :; do sleep 1; done");
  EXPECT_FALSE(child.Ended());
  child.Signal(SIGKILL);
  ASSERT_TRUE(child.WaitFor(absl::InfiniteDuration()));
  EXPECT_TRUE(child.killed());
  EXPECT_EQ(child.exit_code(), 128 + SIGKILL);
  EXPECT_EQ(child.HowItEnded(), "signal 9 (Killed)");
}

TEST(ChildProcess, AppendsItsOutputAndHasTheGivenEnvironmentOnly) {
  const std::string path = testing::TempDir() + "/child_process_test";
  for (int i = 0; i < 2; ++i) {
    Shell("echo $NAME$HOME; echo error >&2", path)
        .WaitFor(absl::InfiniteDuration());
  }
  EXPECT_EQ(ReadText(path).value_or(""), "value\nerror\nvalue\nerror\n");
  unlink(path.c_str());
}

TEST(ChildProcess, ProgramThatIsNotThereEndsWith127) {
  auto child = ChildProcess::Start({.arguments = {"no-such-program"}});
  ASSERT_TRUE(child.ok());
  ASSERT_TRUE(child->WaitFor(absl::InfiniteDuration()));
  EXPECT_EQ(child->exit_code(), 127);
}

// Else the program's exit could orphan this group, which gets SIGHUP for that.
TEST(ChildProcess, GuardianIsInAnotherSession) {
  auto child = ChildProcess::Start({.arguments = {"/bin/sleep", "600"},
                                    .in_foreground = true,
                                    .has_guardian = true});
  ASSERT_TRUE(child.ok());
  const std::string path = "/proc/" + std::to_string(child->pid()) + "/status";
  const std::string status = ReadText(path).value_or("");
  const pid_t guardian = std::stoi(status.substr(status.find("PPid:") + 5));
  EXPECT_EQ(getsid(guardian), guardian);
  EXPECT_EQ(getsid(child->pid()), getsid(0));
  child->Signal(SIGKILL);
  EXPECT_TRUE(child->WaitFor(absl::InfiniteDuration()));
}

TEST(ChildProcess, KeepsOnlyTheNamedDescriptorsOpen) {
  const FileDescriptor kept(open("/dev/null", O_RDONLY | O_CLOEXEC));
  const FileDescriptor other(open("/dev/null", O_RDONLY | O_CLOEXEC));
  auto child = ChildProcess::Start(
      {.arguments = {"/bin/sh", "-c",
                     "test -e /proc/$$/fd/$0 && ! test -e /proc/$$/fd/$1",
                     std::to_string(kept.get()), std::to_string(other.get())},
       .descriptors = {kept.get()}});
  ASSERT_TRUE(child.ok() && child->WaitFor(absl::InfiniteDuration()));
  EXPECT_EQ(child->exit_code(), 0);
}

TEST(ChildProcess, PassesASocketAsSystemdDoes) {
  const FileDescriptor socket(open("/dev/zero", O_RDONLY | O_CLOEXEC));
  auto child = ChildProcess::Start(
      {.arguments = {"/bin/sh", "-c",
                     "test $LISTEN_FDS:$LISTEN_PID = 1:$$ && "
                     "test /proc/$$/fd/3 -ef /dev/zero"},
       .listening_socket = socket.get()});
  ASSERT_TRUE(child.ok() && child->WaitFor(absl::InfiniteDuration()));
  EXPECT_EQ(child->exit_code(), 0);
}

TEST(ChildProcess, PreloadsAfterTheLibrariesOfTheUser) {
  std::vector<std::string> environment = {"LD_PRELOAD=a.so", "B=1"};
  EXPECT_TRUE(Preload(&environment, "/lib/b.so").ok());
  SetVariable(&environment, "B", "2");
  EXPECT_EQ(environment,
            (std::vector<std::string>{"LD_PRELOAD=a.so:/lib/b.so", "B=2"}));
  EXPECT_FALSE(Preload(&environment, "/my lib/b.so").ok());
}

}  // namespace
}  // namespace whale::child_process_test
