// whale volume, and the volumes in backups and dumps.
#include <filesystem>
#include <fstream>
#include <memory>
#include <string>

#include "tests/volumes/support.h"

namespace whale::volume_tests::commands_test {
namespace {

using process_test::ReadFile;
using ::testing::Not;

void WriteFile(const std::string& path, const std::string& bytes) {
  std::ofstream(path, std::ios::binary) << bytes;
}

std::string Exported(const Cluster& cluster, const std::string& volume) {
  const std::string file = cluster.folder() + "/exported";
  std::filesystem::remove(file);
  Whale(cluster, {"volume", "export", volume, file});
  return ReadFile(file);
}

TEST(VolumeCommands, CreateImportExportListAndDelete) {
  Cluster cluster;
  ASSERT_NO_FATAL_FAILURE(cluster.Start());
  const std::string file = cluster.folder() + "/image";
  const std::string image = FirstImage(300'001);
  WriteFile(file, image);

  EXPECT_THAT(Whale(cluster, {"volume", "create", "zeros"}, 2),
              HasSubstr("--size"));
  EXPECT_THAT(
      Whale(cluster, {"volume", "create", "zeros", "--size", "1MiB", "--json"}),
      HasSubstr(R"({"name":"zeros","bytes":1048576,"id":")"));
  EXPECT_THAT(Whale(cluster, {"volume", "import", "zeros", file}, 2),
              HasSubstr("exists; choose another name, or give --replace"));
  EXPECT_THAT(
      Whale(cluster, {"volume", "import", "v", file, "--size", "1KiB"}, 2),
      HasSubstr("larger --size"));
  EXPECT_THAT(
      Whale(cluster, {"volume", "import", "v", "/dev/zero", "--size", "1KiB"},
            2),
      HasSubstr("larger --size"));
  Whale(cluster, {"volume", "import", "v", file, "--size", "400000"});
  EXPECT_TRUE(
      AreEqual(Exported(cluster, "v"), image + std::string(99'999, '\0')));
  EXPECT_THAT(Whale(cluster, {"volume", "export", "zeros", file}, 2),
              HasSubstr("is not overwritten"));
  EXPECT_TRUE(AreEqual(ReadFile(file), image));
  Whale(cluster, {"volume", "export", "absent", file + "2"}, 1);
  EXPECT_FALSE(std::filesystem::exists(file + "2"));

  Whale(cluster, {"volume", "delete", "zeros"});
  Whale(cluster, {"volume", "delete", "zeros"}, 1);
  const std::string list = Whale(cluster, {"volume", "list"});
  EXPECT_THAT(list, HasSubstr("\nv  "));
  EXPECT_THAT(list, Not(HasSubstr("zeros")));
  EXPECT_THAT(Whale(cluster, {"dump", file + ".tsv"}),
              HasSubstr("omits volume v;"));
  EXPECT_THAT(ReadFile(file + ".tsv"), Not(HasSubstr("whale\xff")));

  // A sparse volume costs what it has. Page by page, this would take hours.
  auto sparse = Open(cluster, "sparse", Volume::kMaxBytes);
  ASSERT_NE(sparse, nullptr);
  const uint64_t middle = sparse->size() / 2 - 1;
  ASSERT_TRUE(sparse->Write(middle, "ab").ok());
  ASSERT_TRUE(sparse->Write(sparse->size() - 1, "c").ok());
  ASSERT_TRUE(CommitAndWait(*sparse).ok());
  ASSERT_TRUE(sparse->Fold().ok());
  Whale(cluster, {"backup", file + ".backups"});
  ASSERT_TRUE(sparse->Zero(middle, 1).ok());
  ASSERT_TRUE(CommitAndWait(*sparse).ok());
  Whale(cluster, {"backup", file + ".backups"});
  Whale(cluster, {"restore", file + ".backups", "--overwrite"});
  sparse = Open(cluster, "sparse");
  ASSERT_NE(sparse, nullptr);
  EXPECT_EQ(Read(*sparse, middle, 2), std::string("\0b", 2));
  EXPECT_EQ(Read(*sparse, sparse->size() - 1, 1), "c");
}

TEST(VolumeBackup, BackupsUnderLoadRestoreIntactVolumes) {
  Cluster cluster({"--pool-bytes", "512MiB"});
  ASSERT_NO_FATAL_FAILURE(cluster.Start());
  const std::string backups = cluster.folder() + "/backups";
  Whale(cluster, {"backup", backups});

  std::string expected = FirstImage(8 * kOneMiB + 1);
  const auto info = Volume::Import(OptionsOf(cluster), ImportOf("v", expected));
  ASSERT_TRUE(info.ok()) << info.status();
  WriterProcess writer(cluster, "v");
  ASSERT_TRUE(writer.Reaches(500));
  uint64_t acknowledged[2] = {};
  for (uint64_t& before : acknowledged) {
    before = writer.Acknowledged();
    EXPECT_THAT(Whale(cluster, {"backup", backups, "--json"}),
                HasSubstr("\"volumes\":1"));
    ASSERT_TRUE(writer.Reaches(before + 1));
  }

  EXPECT_THAT(Whale(cluster, {"restore", backups}, 2),
              HasSubstr("has volumes"));
  for (const int number : {2, 3}) {
    Whale(cluster, {"restore", backups, "--overwrite", "--backup",
                    std::to_string(number)});
    EXPECT_EQ(writer.ExitCode(), 3);
    const std::string found = Exported(cluster, "v");
    ASSERT_EQ(found.size(), expected.size());
    EXPECT_GE(LastTransactionIn(found), acknowledged[number - 2]);
    ASSERT_LE(LastTransactionIn(found), writer.Acknowledged() + 8);
    Replay(LastTransactionIn(found), &expected);
    EXPECT_TRUE(AreEqual(found, expected));
  }
  EXPECT_EQ(Volume::Describe(OptionsOf(cluster), "v").value().id, info->id);

  // Pages that have not changed are not stored again.
  Whale(cluster, {"backup", backups});
  EXPECT_EQ(std::filesystem::file_size(backups + "/000004/volume-0"), 0u);
  const std::string needed = backups + "/000002/volume-0";
  std::string bytes = ReadFile(needed);
  bytes[bytes.size() / 2] ^= 1;
  WriteFile(needed, bytes);
  Whale(cluster, {"backup", backups, "--verify"}, 2);
  Whale(cluster, {"restore", backups, "--overwrite"}, 2);
  EXPECT_TRUE(AreEqual(Exported(cluster, "v"), expected));
}

TEST(VolumePools, DumpOfPoolsBringsVolumesToAnotherCluster) {
  Cluster first;
  ASSERT_NO_FATAL_FAILURE(first.Start());
  auto volume = Open(first, "v", 5000);
  ASSERT_NE(volume, nullptr);
  ASSERT_TRUE(volume->Write(4090, "folded").ok());
  ASSERT_TRUE(CommitAndWait(*volume).ok());
  ASSERT_TRUE(volume->Fold().ok());
  ASSERT_TRUE(volume->Write(4096, " or not").ok());
  ASSERT_TRUE(CommitAndWait(*volume).ok());
  volume = nullptr;
  ASSERT_EQ(first.Stop(), 0);
  const std::string dump = first.folder() + "/dump.tsv";
  Whale(first, {"dump", "--pool", first.folder() + "/data/server-1/pool",
                "--pool", first.folder() + "/data/server-2/pool", dump});

  Cluster second;
  ASSERT_NO_FATAL_FAILURE(second.Start());
  Whale(second, {"load", dump});
  volume = Open(second, "v");
  ASSERT_NE(volume, nullptr);
  EXPECT_EQ(Read(*volume, 4090, 13), "folded or not");
}

}  // namespace
}  // namespace whale::volume_tests::commands_test
