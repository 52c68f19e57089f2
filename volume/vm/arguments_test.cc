#include "volume/vm/arguments.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_split.h"

namespace whale::vm::arguments_test {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;

absl::StatusOr<QemuArguments> Check(const std::string& line) {
  return CheckArguments(absl::StrSplit("qemu " + line, ' ', absl::SkipEmpty()));
}

TEST(QemuArguments, RefusesWhatACheckpointWouldMiss) {
  const std::pair<const char*, const char*> cases[] = {
      {"disk.img", "--disk"},
      {"-nographic disk.img", "--disk"},
      {"-hda a", "--disk"},
      {"--drive file=a", "--disk"},
      {"-drive file=a,readonly=off", "--disk"},
      {"-drive file=a,,readonly=on", "--disk"},
      {R"(-blockdev {"driver":"file","filename":"a"})", "--disk"},
      {"-pflash vars.fd", "--disk"},
      {"-snapshot", "--disk"},
      {"-virtfs local,path=/", "guest's disk"},
      {"-nic user,smb=/srv", "guest's disk"},
      {"-device vfio-pci,host=1:0.0", "emulated"},
      {"-device id=a,driver=usb-host", "emulated"},
      {R"(-device {"driver":"vhost-vsock-pci"})", "emulated"},
      {"-tpmdev passthrough,id=t", "emulated"},
      {"-device virtio-balloon", "leave it out"},
      {"-netdev tap,id=n,vhost=on", "vhost=off"},
      {"-netdev vhost-user,id=n", "vhost=off"},
      {"-nic tap,queues=2", "one queue"},
      {"-net user", "-nic or -netdev"},
      {"-object memory-backend-ram,id=m,size=1G", "-m 1G"},
      {"-M q35,memory-backend=m", "-m 1G"},
      {"-m 1G,slots=2,maxmem=4G", "-m 1G"},
      {"-mem-path /dev/hugepages", "-m 1G"},
      {"-m 1000K", "whole number"},
      {"-m much", "whole number"},
      {"-m -1", "whole number"},
      {"-daemonize", "leave it out"},
      {"-incoming defer", "leave it out"},
      {"-readconfig vm.cfg", "command line"},
      {"-kernel", "needs a value"},
  };
  for (const auto& [line, cure] : cases) {
    const absl::Status status = Check(line).status();
    EXPECT_TRUE(absl::IsInvalidArgument(status)) << line;
    EXPECT_THAT(std::string(status.message()), HasSubstr(cure)) << line;
  }
}

TEST(QemuArguments, AcceptsWhatTheGuestCannotChange) {
  for (const char* line :
       {"-cdrom a.iso", "-drive file=a,media=cdrom",
        "-drive file=a,readonly=on",
        R"(-blockdev {"driver":"file","read-only":true})", "-append -hda",
        "-enable-kvm -smp 2",
        "-netdev tap,id=n,vhost=off -device e1000,netdev=n"}) {
    EXPECT_TRUE(Check(line).ok()) << line;
  }
}

TEST(QemuArguments, ReadsTheSizeOfMemory) {
  EXPECT_EQ(Check("")->memory_bytes, 128 * kMiB);
  EXPECT_EQ(Check("-m 96")->memory_bytes, 96 * kMiB);
  EXPECT_EQ(Check("-m 1 -m size=1.5g")->memory_bytes, 1536 * kMiB);
}

TEST(QemuArguments, NamesEveryNetwork) {
  const auto two = Check("-netdev user,id=a -nic user");
  EXPECT_THAT(two->network_ids, ElementsAre("a", "whale-net1"));
  EXPECT_EQ(two->words.back(), "user,id=whale-net1");
  EXPECT_THAT(Check("")->words,
              ElementsAre("qemu", "-nic", "user,id=whale-net0"));
  for (const char* line : {"-nodefaults", "-nic none", "-net none"}) {
    EXPECT_THAT(Check(line)->network_ids, ElementsAre()) << line;
  }
}

TEST(QemuArguments, NoticesADiskDeviceAndATerminal) {
  EXPECT_TRUE(Check("-device ide-hd,drive=whale-disk")->attaches_disk);
  EXPECT_FALSE(Check("-device ide-cd,drive=other")->attaches_disk);
  EXPECT_TRUE(Check("-serial mon:stdio")->uses_terminal);
  EXPECT_FALSE(Check("-serial file:log")->uses_terminal);
}

TEST(Arguments, AnotherUserOrRootIsRefusedInBothSpellings) {
  for (const char* value : {"user=nobody", "async-teardown=on,chroot=/srv"}) {
    EXPECT_FALSE(CheckArguments({"qemu", "-run-with", value}).ok()) << value;
  }
  EXPECT_TRUE(CheckArguments({"qemu", "-run-with", "async-teardown=on"}).ok());
}

TEST(Arguments, AResumeGetsTheVersionOfItsMachineType) {
  const std::string devices =
      std::string("QEVM\0\0\0\3\7\0\0\0\15", 13) + "pc-i440fx-7.2\1more";
  const auto machine = [&](const std::string& given) {
    return MachineForResume(CheckArguments({"qemu", "-M", given}).value(),
                            devices);
  };
  EXPECT_EQ(machine("accel=tcg"), "pc-i440fx-7.2");
  EXPECT_EQ(machine("pc,accel=tcg"), "pc-i440fx-7.2");
  EXPECT_EQ(machine("q35"), "");
  EXPECT_EQ(machine("pc-i440fx-7.1"), "");
}

}  // namespace
}  // namespace whale::vm::arguments_test
