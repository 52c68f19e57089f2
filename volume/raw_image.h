// Tells raw disk images from compressed files and from other formats of images.
#ifndef WHALE_VOLUME_RAW_IMAGE_H_
#define WHALE_VOLUME_RAW_IMAGE_H_

#include <algorithm>
#include <cstddef>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"

namespace whale::volume {

// All signatures lie within so many bytes.
inline constexpr size_t kImageSignatureBytes = 512;

// `start` is the first bytes of the file `name`. Errors: kInvalidArgument.
inline absl::Status CheckRawImage(const std::string& name,
                                  std::string_view start) {
  constexpr const char* kConvert = "convert it with qemu-img convert -O raw";
  constexpr const char* kUnpack = "unpack it";
  constexpr struct {
    std::string_view signature;
    const char* format;
    const char* advice;
    size_t offset = 0;
  } kFormats[] = {
      {"QFI\xFB", "qcow", kConvert},
      {{"QED\0", 4}, "QED", kConvert},
      {"KDMV", "VMDK", kConvert},
      {"# Disk DescriptorFile", "VMDK", kConvert},
      {"vhdxfile", "VHDX", kConvert},
      {"conectix", "VHD", kConvert},
      {"\x7F\x10\xDA\xBE", "VDI", kConvert, 64},
      {"WithoutFreeSpace", "Parallels", kConvert},
      {"WithouFreSpacExt", "Parallels", kConvert},
      {"\x1F\x8B\x08", "gzip", kUnpack},
      {"\xFD\x37zXZ", "xz", kUnpack},
      {"\x28\xB5\x2F\xFD", "zstd", kUnpack},
      {"1AY&SY", "bzip2", kUnpack, 4},
      {"\x04\x22\x4D\x18", "lz4", kUnpack},
      {"LZIP\x01", "lzip", kUnpack},
      {"\x89LZO", "lzop", kUnpack},
      {"PK\x03\x04", "zip", kUnpack},
      {"7z\xBC\xAF\x27\x1C", "7z", kUnpack},
      {"ustar", "tar", kUnpack, 257},
  };
  for (const auto& [signature, format, advice, offset] : kFormats) {
    if (!start.substr(std::min(offset, start.size())).starts_with(signature)) {
      continue;
    }
    return absl::InvalidArgumentError(
        absl::StrCat(name, " has the format ", format,
                     ", and is no raw image, so nothing was changed; first ",
                     advice, ", or give --raw to take its bytes as they are"));
  }
  return absl::OkStatus();
}

}  // namespace whale::volume

#endif  // WHALE_VOLUME_RAW_IMAGE_H_
