// All commands of the `whale` program.
#include "tools/program.h"

namespace whale::tools {

int RunWhale(int argc, char** argv) {
  Program program;
  RegisterDev(program);
  RegisterServe(program);
  RegisterCoordinator(program);
  RegisterRedis(program);
  RegisterPut(program);
  RegisterGet(program);
  RegisterDelete(program);
  RegisterCas(program);
  RegisterTtl(program);
  RegisterList(program);
  RegisterScan(program);
  RegisterWatch(program);
  RegisterStatus(program);
  RegisterAdmin(program);
  RegisterVolume(program);
  RegisterVolumeServe(program);
  RegisterVolumeRun(program);
  RegisterVm(program);
  RegisterLoad(program);
  RegisterDump(program);
  RegisterBackup(program);
  RegisterRestore(program);
  RegisterBenchYcsb(program);
  RegisterBenchPersist(program);
  RegisterBenchMirror(program);
  RegisterDoctor(program);
  RegisterLog(program);
  return program.Main(argc, argv, ProcessEnvironment());
}

}  // namespace whale::tools
