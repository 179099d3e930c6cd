// SPDX-License-Identifier: GPL-2.0-or-later
//
// lvsd-acme-preload.so: lvsd-acme loads it into uacme, which has no options for these things.
//
//   LVSD_CA_FILE      the authorities that libcurl trusts
//   LVSD_BINDING      the value of --eab, because every local user can read the arguments of a process
//   a timeout         for each request
//   ./response        gets the two numbers of acme::Response after each request
#include <dlfcn.h>
#include <getopt.h>

#include <cinttypes>
#include <cstdio>
#include <cstdlib>

namespace {

template <class Function>
Function* original(const char* name) {
    return reinterpret_cast<Function*>(dlsym(RTLD_NEXT, name));
}

}  // namespace

extern "C" [[gnu::visibility("default")]] int curl_easy_perform(void* handle) {
    constexpr int kTimeout = 13, kCaInfo = 10065, kCaPath = 10097;   // CURLOPT_*
    constexpr int kResponseCode = 0x200002, kRetryAfter = 0x600039;  // CURLINFO_*
    constexpr long kSeconds = 120;
    const auto set = original<int(void*, int, ...)>("curl_easy_setopt");
    const auto get = original<int(void*, int, ...)>("curl_easy_getinfo");

    set(handle, kTimeout, kSeconds);
    if (const char* authorities = std::getenv("LVSD_CA_FILE")) {
        set(handle, kCaInfo, authorities);
        set(handle, kCaPath, nullptr);
    }

    const int result = original<int(void*)>("curl_easy_perform")(handle);

    long status = 0;
    std::int64_t retry_after = 0;
    get(handle, kResponseCode, &status);
    get(handle, kRetryAfter, &retry_after);
    if (auto* file = std::fopen("response", "we")) {
        std::fprintf(file, "%ld %" PRId64 "\n", status, retry_after);
        std::fclose(file);
    }
    return result;
}

extern "C" [[gnu::visibility("default")]] int getopt_long(int count, char* const* words, const char* letters,
                                                          const option* options, int* index) noexcept {
    const auto next = original<int(int, char* const*, const char*, const option*, int*)>("getopt_long");
    const int letter = next(count, words, letters, options, index);
    if (char* binding = std::getenv("LVSD_BINDING"); letter == 'e' && binding != nullptr) optarg = binding;
    return letter;
}
