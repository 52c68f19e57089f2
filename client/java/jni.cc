// The native methods of whale.Native, on libwhale.so.0.
//
// REQUIRES: no argument is null, and the client is open; Client.java checks.
// Arrays are copied, because a call may wait for seconds, and a pinned array
// would hold up the garbage collector.
//
// A running JVM may load this library after an upgrade of the package, with the
// classes of an earlier release. So the native methods of 0.21.0 keep their
// signatures.
#include <dlfcn.h>
#include <jni.h>

#include <cstdint>
#include <cstdlib>
#include <cstring>
#include <iterator>
#include <memory>

#include "client/lock/lock_call.h"
#include "whale/whale.h"
#include "whale/whale_lock.h"

namespace {

jclass native_class;
jmethodID make_entry;
bool has_scan_ttls = false;  // the jar knows that scans have TTLs
jmethodID make_failure;
jclass entry_class;

using Result = std::unique_ptr<whale_result, decltype(&whale_free)>;

whale_client* ClientOf(jlong handle) {
  return reinterpret_cast<whale_client*>(handle);
}

whale_lock* LockOf(jlong handle) {
  return reinterpret_cast<whale_lock*>(handle);
}

const whale_result& ResultOf(jlong handle) {
  return *reinterpret_cast<const whale_result*>(handle);
}

// The copy of a Java array. Without memory for it, an exception is pending.
class Bytes {
 public:
  Bytes(JNIEnv* env, jbyteArray array) {
    if (env->ExceptionCheck()) return;
    size_ = env->GetArrayLength(array);
    if (size_ > sizeof(small_)) data_ = static_cast<char*>(std::malloc(size_));
    if (data_ != nullptr) {
      env->GetByteArrayRegion(array, 0, size_, reinterpret_cast<jbyte*>(data_));
    } else if (jclass error = env->FindClass("java/lang/OutOfMemoryError")) {
      env->ThrowNew(error, "no native memory for the copy of an array");
    }
  }
  Bytes(const Bytes&) = delete;
  Bytes& operator=(const Bytes&) = delete;
  ~Bytes() {
    if (data_ != small_) std::free(data_);
  }

  const char* data() const { return size_ > 0 ? data_ : nullptr; }
  size_t size() const { return size_; }

 private:
  char small_[2048];
  char* data_ = small_;
  size_t size_ = 0;
};

// The copy of a Java array of lengths. It is null for null, and if an exception
// is pending.
class Lengths {
 public:
  Lengths(JNIEnv* env, jintArray array) : env_(env), array_(array) {
    if (array != nullptr && !env->ExceptionCheck()) {
      data_ = env->GetIntArrayElements(array, nullptr);
    }
  }
  Lengths(const Lengths&) = delete;
  Lengths& operator=(const Lengths&) = delete;
  ~Lengths() {
    if (data_ != nullptr)
      env_->ReleaseIntArrayElements(array_, data_, JNI_ABORT);
  }

  const uint32_t* data() const { return reinterpret_cast<uint32_t*>(data_); }

 private:
  JNIEnv* const env_;
  jintArray array_;
  jint* data_ = nullptr;
};

// Returns null if an exception is pending, before or afterwards.
jbyteArray ToJava(JNIEnv* env, const char* data, size_t bytes) {
  if (env->ExceptionCheck()) return nullptr;
  jbyteArray array = env->NewByteArray(bytes);
  if (array == nullptr) return nullptr;
  env->SetByteArrayRegion(array, 0, bytes,
                          reinterpret_cast<const jbyte*>(data));
  return array;
}

// The message goes as bytes, because JNI's strings are not UTF-8.
void Throw(JNIEnv* env, whale_status status, const char* message,
           whale_write_outcome outcome = WHALE_OUTCOME_NOT_APPLIED) {
  jbyteArray text = ToJava(env, message, std::strlen(message));
  if (text == nullptr) return;
  jobject failure = env->CallStaticObjectMethod(native_class, make_failure,
                                                status, outcome, text);
  if (!env->ExceptionCheck()) env->Throw(static_cast<jthrowable>(failure));
}

// `Found` is whale_result, whale_read or whale_key.
template <typename Found>
jobject NewEntry(JNIEnv* env, jobject key, const Found& read, int64_t ttl_ms,
                 int typed) {
  jbyteArray value = ToJava(env, read.value, read.value_bytes);
  if (value == nullptr) return nullptr;
  return env->NewObject(entry_class, make_entry, key, value, read.version,
                        ttl_ms, typed != 0);
}

// Returns null if the key is absent or an exception is pending.
Result Read(JNIEnv* env, jlong client, const whale_operation& operation) {
  if (env->ExceptionCheck()) return {nullptr, whale_free};
  whale_result* result = nullptr;
  const whale_status status = whale_run(ClientOf(client), &operation, &result);
  if (status == WHALE_OK) return {result, whale_free};
  if (status != WHALE_NOT_FOUND) Throw(env, status, whale_message());
  whale_free(result);
  return {nullptr, whale_free};
}

jobject Get(JNIEnv* env, jlong client, uint32_t flags, jbyteArray key,
            jlong timeout_ms) {
  const Bytes bytes(env, key);
  const Result got = Read(env, client,
                          {.size = sizeof(whale_operation),
                           .type = WHALE_GET,
                           .flags = flags | WHALE_WITH_TIMEOUT,
                           .key = bytes.data(),
                           .key_bytes = bytes.size(),
                           .timeout_ms = timeout_ms});
  if (got == nullptr) return nullptr;
  return NewEntry(env, key, *got, got->lifetime_ms,
                  whale_details_of(got.get())->typed);
}

// Returns the array of what `entry_at` returns for each index.
template <typename EntryAt>
jobjectArray NewEntries(JNIEnv* env, size_t count, EntryAt entry_at) {
  // A frame costs about as much as an array, so many entries share one.
  constexpr size_t kEntriesPerFrame = 16;
  constexpr jint kMaxReferences = 4 * kEntriesPerFrame;
  jobjectArray entries = env->NewObjectArray(count, entry_class, nullptr);
  for (size_t i = 0; i < count && !env->ExceptionCheck();) {
    if (env->PushLocalFrame(kMaxReferences) != 0) break;
    do {
      jobject entry = entry_at(i);
      if (env->ExceptionCheck()) break;
      env->SetObjectArrayElement(entries, i, entry);
    } while (++i < count && i % kEntriesPerFrame != 0);
    env->PopLocalFrame(nullptr);
  }
  return entries;
}

// A strong reference would keep an application's class loader, and with it this
// library, from being unloaded and loaded again.
jclass FindClass(JNIEnv* env, const char* name) {
  jclass found = env->FindClass(name);
  return found != nullptr ? static_cast<jclass>(env->NewWeakGlobalRef(found))
                          : nullptr;
}

}  // namespace

extern "C" {

JNIEXPORT void Java_whale_Native_initialize(JNIEnv* env, jclass) {
  // Only the system's own copy finds its NICs' drivers. If there is none, that
  // of the archive stands in.
  dlopen("libibverbs.so.1", RTLD_NOW);
  native_class = FindClass(env, "whale/Native");
  if (native_class == nullptr) return;
  // A program may bring its own, old copy of the jar. It would connect, and
  // then fail without a reason at its first call of a newer method.
  if (env->GetStaticMethodID(native_class, "head", "(JI[BJ)[J") == nullptr) {
    env->ExceptionClear();
    env->ThrowNew(env->FindClass("java/lang/UnsatisfiedLinkError"),
                  "this program's whale.jar is from before 0.21.0, and too old "
                  "for libwhale_jni.so; restart it with the whale.jar that is "
                  "installed with that library");
    return;
  }
  // The Entry of 0.21.0 would take WHALE_TTL_UNKNOWN for a negative TTL.
  jfieldID scan_ttls = env->GetStaticFieldID(native_class, "hasScanTtls", "Z");
  has_scan_ttls = scan_ttls != nullptr;
  if (has_scan_ttls) {
    env->SetStaticBooleanField(native_class, scan_ttls, JNI_TRUE);
  } else {
    env->ExceptionClear();
  }
  entry_class = FindClass(env, "whale/Entry");
  if (entry_class == nullptr) return;
  make_entry = env->GetMethodID(entry_class, "<init>", "([B[BJJZ)V");
  if (make_entry == nullptr) return;
  make_failure = env->GetStaticMethodID(native_class, "failure",
                                        "(II[B)Ljava/lang/RuntimeException;");
}

JNIEXPORT jlong Java_whale_Native_connect(JNIEnv* env, jclass,
                                          jbyteArray words) {
  constexpr size_t kMaxWords = 256;
  const Bytes text(env, words);
  if (env->ExceptionCheck()) return 0;
  const char* options[kMaxWords + 1] = {};
  for (size_t at = 0, count = 0; at < text.size(); ++count) {
    if (count == kMaxWords) {
      Throw(env, WHALE_INVALID_ARGUMENT, "there are too many options");
      return 0;
    }
    options[count] = text.data() + at;
    at += std::strlen(options[count]) + 1;
  }
  whale_client* client = nullptr;
  const whale_status status = whale_connect(options, &client);
  if (status != WHALE_OK) Throw(env, status, whale_message());
  return reinterpret_cast<jlong>(client);
}

JNIEXPORT void Java_whale_Native_shutdown(JNIEnv*, jclass, jlong client) {
  whale_shutdown(ClientOf(client));
}

JNIEXPORT void Java_whale_Native_close(JNIEnv*, jclass, jlong client) {
  whale_close(ClientOf(client));
}

JNIEXPORT jobject Java_whale_Native_getWithin(JNIEnv* env, jclass, jlong client,
                                              jint flags, jbyteArray key,
                                              jlong timeout_ms) {
  return Get(env, client, flags, key, timeout_ms);
}

// Returns the version, the length, the TTL and whether the value is typed.
JNIEXPORT jlongArray Java_whale_Native_head(JNIEnv* env, jclass, jlong client,
                                            jint flags, jbyteArray key,
                                            jlong timeout_ms) {
  const Bytes bytes(env, key);
  const Result got =
      Read(env, client,
           {.size = sizeof(whale_operation),
            .type = WHALE_HEAD,
            .flags = static_cast<uint32_t>(flags) | WHALE_WITH_TIMEOUT,
            .key = bytes.data(),
            .key_bytes = bytes.size(),
            .timeout_ms = timeout_ms});
  if (got == nullptr) return nullptr;
  const whale_details& details = *whale_details_of(got.get());
  const jlong facts[] = {static_cast<jlong>(got->version), details.number,
                         got->lifetime_ms, details.typed};
  jlongArray array = env->NewLongArray(std::size(facts));
  if (array != nullptr)
    env->SetLongArrayRegion(array, 0, std::size(facts), facts);
  return array;
}

JNIEXPORT jobjectArray Java_whale_Native_getManyWithin(
    JNIEnv* env, jclass, jlong client, jint flags, jobjectArray keys,
    jbyteArray joined, jintArray key_lengths, jlong timeout_ms) {
  uint32_t lengths[1024];  // Native.MAX_GETS
  const size_t count = env->GetArrayLength(keys);
  if (count > std::size(lengths)) {
    Throw(env, WHALE_INVALID_ARGUMENT, "there are too many keys");
    return nullptr;
  }
  env->GetIntArrayRegion(key_lengths, 0, count,
                         reinterpret_cast<jint*>(lengths));
  const Bytes bytes(env, joined);
  const Result got =
      Read(env, client,
           {.size = sizeof(whale_operation),
            .type = WHALE_GET_MANY,
            .flags = static_cast<uint32_t>(flags) | WHALE_WITH_TIMEOUT,
            .key = bytes.data(),
            .key_bytes = bytes.size(),
            .timeout_ms = timeout_ms,
            .key_lengths = lengths,
            .key_count = count});
  if (got == nullptr) return nullptr;
  const whale_read* const reads = whale_details_of(got.get())->reads;
  return NewEntries(env, count, [&](size_t i) -> jobject {
    auto* const key =
        static_cast<jbyteArray>(env->GetObjectArrayElement(keys, i));
    const whale_read& read = reads[i];
    switch (read.status) {
      case WHALE_OK:
        return NewEntry(env, key, read, read.lifetime_ms, read.typed);
      case WHALE_NOT_FOUND:
        return nullptr;
      case WHALE_OUT_OF_RANGE:  // the result had no space for this value
        return Get(env, client, flags, key, timeout_ms);
      default:
        Throw(env, read.status, read.message);
        return nullptr;
    }
  });
}

JNIEXPORT jobjectArray Java_whale_Native_scanWithin(
    JNIEnv* env, jclass, jlong client, jbyteArray prefix_array,
    jbyteArray start_array, jbyteArray end_array, jint limit,
    jlong timeout_ms) {
  const Bytes prefix(env, prefix_array);
  const Bytes start(env, start_array);
  const Bytes end(env, end_array);
  const Result page = Read(env, client,
                           {.size = sizeof(whale_operation),
                            .type = WHALE_SCAN,
                            .flags = WHALE_WITH_TIMEOUT,
                            .key = prefix.data(),
                            .key_bytes = prefix.size(),
                            .value = start.data(),
                            .value_bytes = start.size(),
                            .timeout_ms = timeout_ms,
                            .most_keys = static_cast<uint64_t>(limit),
                            .end = end.data(),
                            .end_bytes = end.size()});
  if (page == nullptr) return nullptr;
  return NewEntries(env, page->key_count + 1, [&](size_t i) {
    if (i == page->key_count) return NewEntry(env, nullptr, *page, 0, 0);
    const whale_key& found = *page->keys[i];
    return NewEntry(env, ToJava(env, found.key, found.key_bytes), found,
                    has_scan_ttls ? found.lifetime_ms : 0, found.typed);
  });
}

JNIEXPORT jlong Java_whale_Native_writeWithin(JNIEnv* env, jclass, jlong client,
                                              jint type, jint flags,
                                              jbyteArray key_array,
                                              jbyteArray value_array,
                                              jlong number, jlong ttl_ms,
                                              jlong timeout_ms) {
  const Bytes key(env, key_array);
  const Bytes value(env, value_array);
  if (env->ExceptionCheck()) return 0;
  const bool increments = type == WHALE_INCREMENT;
  const whale_mutation mutation = {
      .size = sizeof(mutation),
      .type = static_cast<uint32_t>(type),
      .flags = static_cast<uint32_t>(flags),
      .key = key.data(),
      .key_bytes = key.size(),
      .value = value.data(),
      .value_bytes = value.size(),
      .version = static_cast<uint64_t>(increments ? 0 : number),
      .lifetime_ms = ttl_ms,
      .amount = increments ? number : 0,
      .timeout_ms = timeout_ms};
  whale_result* result = nullptr;
  const whale_status status = whale_write(ClientOf(client), &mutation, &result);
  const Result owner(result, whale_free);
  if (status == WHALE_OK) {
    return increments ? whale_details_of(result)->number
                      : static_cast<jlong>(result->version);
  }
  const bool compares =
      type == WHALE_COMPARE_AND_PUT || type == WHALE_DELETE_IF;
  const bool needs_key =
      compares || type == WHALE_DELETE || type == WHALE_SET_LIFETIME;
  const bool is_reply = (needs_key && status == WHALE_NOT_FOUND) ||
                        (compares && status == WHALE_FAILED_PRECONDITION);
  if (!is_reply) Throw(env, status, whale_message(), whale_failure_outcome());
  return 0;
}

JNIEXPORT void Java_whale_Native_writeMany(
    JNIEnv* env, jclass, jlong client, jbyteArray key_array,
    jintArray key_length_array, jbyteArray value_array,
    jintArray value_length_array, jlong ttl_ms, jlong timeout_ms,
    jlongArray versions, jbyteArray outcomes, jint first) {
  const jsize count = env->GetArrayLength(key_length_array);
  const Bytes keys(env, key_array);
  const Bytes values(env, value_array);
  const Lengths key_lengths(env, key_length_array);
  const Lengths value_lengths(env, value_length_array);
  if (env->ExceptionCheck()) return;
  const whale_operation operation = {.size = sizeof(operation),
                                     .type = value_length_array != nullptr
                                                 ? WHALE_PUT_MANY
                                                 : WHALE_DELETE_MANY,
                                     .flags = WHALE_WITH_TIMEOUT,
                                     .key = keys.data(),
                                     .key_bytes = keys.size(),
                                     .value = values.data(),
                                     .value_bytes = values.size(),
                                     .lifetime_ms = ttl_ms,
                                     .timeout_ms = timeout_ms,
                                     .key_lengths = key_lengths.data(),
                                     .key_count = static_cast<size_t>(count),
                                     .value_lengths = value_lengths.data()};
  whale_result* result = nullptr;
  const whale_status status = whale_run(ClientOf(client), &operation, &result);
  const Result owner(result, whale_free);
  const whale_details* const details = whale_details_of(result);
  auto* const bytes =
      static_cast<jbyte*>(env->GetPrimitiveArrayCritical(outcomes, nullptr));
  if (bytes == nullptr) return;  // an OutOfMemoryError is pending
  for (jsize i = 0; i < count; ++i) {
    bytes[first + i] =
        static_cast<jbyte>(details != nullptr ? details->writes[i].outcome
                                              : whale_failure_outcome());
  }
  env->ReleasePrimitiveArrayCritical(outcomes, bytes, 0);
  if (details != nullptr) {
    env->SetLongArrayRegion(versions, first, count,
                            reinterpret_cast<const jlong*>(details->versions));
  }
  if (status != WHALE_OK) {
    Throw(env, status, whale_message(), whale_failure_outcome());
  }
}

JNIEXPORT void Java_whale_Native_waitReplicated(JNIEnv* env, jclass,
                                                jlong client,
                                                jlong timeout_ms) {
  const whale_operation wait = {.size = sizeof(wait),
                                .type = WHALE_WAIT_REPLICATED,
                                .timeout_ms = timeout_ms};
  const whale_status status = whale_run(ClientOf(client), &wait, nullptr);
  if (status != WHALE_OK) Throw(env, status, whale_message());
}

JNIEXPORT jlong Java_whale_Native_openLock(JNIEnv* env, jclass, jlong client,
                                           jbyteArray name_array, jlong ttl_ms,
                                           jint flags) {
  const Bytes name(env, name_array);
  if (env->ExceptionCheck()) return 0;
  whale_lock* lock = nullptr;
  const whale_status status = whale_lock_open(
      ClientOf(client), name.data(), name.size(), ttl_ms, flags, &lock);
  if (status != WHALE_OK) Throw(env, status, whale_message());
  return reinterpret_cast<jlong>(lock);
}

JNIEXPORT void Java_whale_Native_closeLock(JNIEnv*, jclass, jlong lock) {
  whale_lock_close(LockOf(lock));
}

JNIEXPORT jlong Java_whale_Native_lockToken(JNIEnv*, jclass, jlong lock) {
  return static_cast<jlong>(whale_lock_token(LockOf(lock)));
}

JNIEXPORT jlong Java_whale_Native_lockRemainingMs(JNIEnv*, jclass, jlong lock) {
  return whale_lock_remaining_ms(LockOf(lock));
}

JNIEXPORT jboolean Java_whale_Native_startLockCall(JNIEnv*, jclass, jlong lock,
                                                   jint call, jlong wait_ms,
                                                   jlong id) {
  using whale::client::LockCall;
  void* const context = reinterpret_cast<void*>(id);
  whale_status status = WHALE_INTERNAL;
  switch (static_cast<LockCall>(call)) {
    case LockCall::kAcquire:
      status =
          whale_start_lock_acquire(LockOf(lock), wait_ms, nullptr, context);
      break;
    case LockCall::kHold:
      status = whale_start_lock_hold(LockOf(lock), wait_ms, nullptr, context);
      break;
    case LockCall::kRelease:
      status = whale_start_lock_release(LockOf(lock), nullptr, context);
      break;
  }
  return status == WHALE_OK ? JNI_TRUE : JNI_FALSE;
}

JNIEXPORT jlong Java_whale_Native_take(JNIEnv*, jclass, jlong client) {
  const whale_result* result = nullptr;
  whale_take(ClientOf(client), /*wait_us=*/INT64_MAX, &result, 1);
  return reinterpret_cast<jlong>(result);
}

JNIEXPORT jlong Java_whale_Native_idOf(JNIEnv*, jclass, jlong result) {
  return reinterpret_cast<jlong>(ResultOf(result).context);
}

JNIEXPORT jint Java_whale_Native_statusOf(JNIEnv*, jclass, jlong result) {
  return ResultOf(result).status;
}

JNIEXPORT jbyteArray Java_whale_Native_messageOf(JNIEnv* env, jclass,
                                                 jlong result) {
  const char* const message = ResultOf(result).message;
  return ToJava(env, message, std::strlen(message));
}

JNIEXPORT void Java_whale_Native_wakeAll(JNIEnv*, jclass, jlong client) {
  whale_wake_all(ClientOf(client));
}

}  // extern "C"
