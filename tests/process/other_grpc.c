// Another gRPC and another protobuf, which a program may have. libwhale must
// not call them. c_client_test.sh loads them with LD_PRELOAD.
#include <stdlib.h>

void grpc_init(void);
void grpc_init(void) { abort(); }

void grpc_channel_create(void);
void grpc_channel_create(void) { abort(); }

void VerifyVersion(void) __asm__(
    "_ZN6google8protobuf8internal13VerifyVersionEiiPKc");
void VerifyVersion(void) { abort(); }

void Shutdown(void) __asm__("_ZN6google8protobuf23ShutdownProtobufLibraryEv");
void Shutdown(void) { abort(); }

void AddDescriptors(void) __asm__(
    "_ZN6google8protobuf8internal14AddDescriptorsEPKNS1_15DescriptorTableE");
void AddDescriptors(void) { abort(); }
