// What all tests of simulated clusters include.
#include "cmake/precompiled_tests.h"
#include "sim/cluster_fixture.h"
