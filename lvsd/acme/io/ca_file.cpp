// SPDX-License-Identifier: GPL-2.0-or-later
//
// lvsd-acme-ca.so, for `ca_file` of [acme]. uacme 1.7.4 has no option for the authorities that it trusts, and libcurl reads
// no variable for them. So lvsd-acme preloads this library, which sets the file on each handle of libcurl.
#include <dlfcn.h>

#include <cstdlib>

extern "C" [[gnu::visibility("default")]] void* curl_easy_init() {
    constexpr int kCaInfo = 10065, kCaPath = 10097;  // CURLOPT_CAINFO, CURLOPT_CAPATH
    const auto init = reinterpret_cast<void* (*)()>(dlsym(RTLD_NEXT, "curl_easy_init"));
    const auto set = reinterpret_cast<int (*)(void*, int, ...)>(dlsym(RTLD_NEXT, "curl_easy_setopt"));
    void* handle = init != nullptr && set != nullptr ? init() : nullptr;
    if (handle == nullptr) return nullptr;
    set(handle, kCaInfo, std::getenv("LVSD_CA_FILE"));
    set(handle, kCaPath, nullptr);
    return handle;
}
