// Keeps the module's .proto files out of protobuf's global registry.
//
// The program may have them too, with the C++ SDK, and current protobuf aborts
// on a second registration. Only reflection needs it, which clients do not use.
// The linker redirects the generated code's call here.
namespace whale::c {

void SkipDescriptors(const void* table) __asm__(
    "__wrap_" WHALE_ADD_DESCRIPTORS);
void SkipDescriptors(const void* /*table*/) {}

}  // namespace whale::c
