#include "bench/ycsb/generators.h"

#include <algorithm>
#include <charconv>
#include <cmath>

#include "common/check.h"

namespace whale::bench::ycsb {
namespace {

// YCSB's scrambled zipfian draws from this many values; the sum belongs to
// them and to theta = 0.99, and would take minutes to compute.
constexpr uint64_t kScrambledItems = 10'000'000'000;
constexpr double kScrambledZeta = 26.46902820178302;

// Terms first + 1 .. last of zeta(last, theta).
double ZetaTerms(uint64_t first, uint64_t last, double theta) {
  // After so many terms, the integral is exact to ten digits.
  constexpr uint64_t kSummedTerms = 10'000;
  const uint64_t summed = first + std::min(last - first, kSummedTerms);
  double sum = 0;
  for (uint64_t i = first + 1; i <= summed; ++i) {
    sum += std::pow(static_cast<double>(i), -theta);
  }
  if (summed == last) return sum;
  const auto integral = [theta](uint64_t term) {
    return std::pow(static_cast<double>(term) + 0.5, 1 - theta) / (1 - theta);
  };
  return sum + integral(last) - integral(summed);
}

constexpr std::string_view kKeyPrefix = "user";

std::string_view KeyWithDigits(uint64_t digits, KeyBuffer* buffer) {
  kKeyPrefix.copy(buffer->data(), kKeyPrefix.size());
  const std::to_chars_result end =
      std::to_chars(buffer->data() + kKeyPrefix.size(),
                    buffer->data() + buffer->size(), digits);
  return {buffer->data(), static_cast<size_t>(end.ptr - buffer->data())};
}

}  // namespace

uint64_t FnvHash64(uint64_t value) {
  uint64_t hash = 0xCBF29CE484222325;
  for (int i = 0; i < 8; ++i) {
    hash ^= value & 0xff;
    hash *= 1099511628211;
    value >>= 8;
  }
  return static_cast<int64_t>(hash) < 0 ? 0 - hash : hash;
}

std::string_view KeyName(uint64_t number, KeyBuffer* buffer) {
  return KeyWithDigits(FnvHash64(number), buffer);
}

bool IsTableName(std::string_view name) {
  return !name.empty() && name.size() <= 200 && !name.contains('/');
}

std::string KeyFormat::Prefix() const {
  return table.empty() ? "" : "ycsb/" + table + "/";
}

KeyNames::KeyNames(const KeyFormat& format)
    : format_(format),
      key_(format.Prefix().append(kKeyPrefix)),
      head_bytes_(key_.size()) {}

std::string_view KeyNames::Of(uint64_t number) {
  KeyBuffer buffer;
  const std::string_view digits =
      KeyWithDigits(format_.is_ordered ? number : FnvHash64(number), &buffer)
          .substr(kKeyPrefix.size());
  key_.resize(head_bytes_);
  if (digits.size() < format_.min_digits) {
    key_.append(format_.min_digits - digits.size(), '0');
  }
  return key_.append(digits);
}

std::string KeyName(uint64_t number) {
  KeyBuffer buffer;
  return std::string(KeyName(number, &buffer));
}

Zipfian::Zipfian(uint64_t items, double theta)
    : Zipfian(items, theta, ZetaTerms(0, items, theta)) {}

Zipfian::Zipfian(uint64_t items, double theta, double zeta)
    : items_(items),
      theta_(theta),
      zeta_items_(zeta),
      zeta_two_(ZetaTerms(0, 2, theta)) {
  WHALE_CHECK(items > 0 && theta > 0 && theta < 1);
  Derive();
}

void Zipfian::Derive() {
  alpha_ = 1 / (1 - theta_);
  second_ = 1 + std::pow(0.5, theta_);
  eta_ = (1 - std::pow(2.0 / static_cast<double>(items_), 1 - theta_)) /
         (1 - zeta_two_ / zeta_items_);
}

uint64_t Zipfian::Next(Prng& prng) const {
  const double u = prng.NextDouble();
  const double uz = u * zeta_items_;
  if (uz < 1 || items_ == 1) return 0;
  if (uz < second_ || items_ == 2) return 1;
  const double position =
      static_cast<double>(items_) * std::pow(eta_ * u - eta_ + 1, alpha_);
  return std::min(static_cast<uint64_t>(position), items_ - 1);
}

void Zipfian::Grow(uint64_t items) {
  WHALE_CHECK(items >= items_);
  if (items == items_) return;
  zeta_items_ += ZetaTerms(items_, items, theta_);
  items_ = items;
  Derive();
}

ScrambledZipfian::ScrambledZipfian(uint64_t items)
    : items_(items),
      zipfian_(kScrambledItems, kZipfianConstant, kScrambledZeta) {
  WHALE_CHECK(items > 0);
}

uint64_t ScrambledZipfian::Next(Prng& prng) const {
  return FnvHash64(zipfian_.Next(prng)) % items_;
}

uint64_t Latest::Next(Prng& prng, uint64_t items) {
  zipfian_.Grow(items);
  return items - 1 - zipfian_.Next(prng);
}

}  // namespace whale::bench::ycsb
