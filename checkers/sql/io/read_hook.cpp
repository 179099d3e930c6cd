// SPDX-License-Identifier: GPL-2.0-or-later
#include "checkers/sql/io/read_hook.hpp"

#include <dlfcn.h>
#include <openssl/ssl.h>
#include <sys/types.h>

#include <cerrno>
#include <utility>

namespace lvs::checkers::sql {
namespace {

thread_local const ReadHook::Allows* active_hook = nullptr;

template <class Size>
Size filtered(const void* buffer, Size size, bool is_decrypted) {
    if (size <= 0 || active_hook == nullptr) return size;
    if ((*active_hook)({static_cast<const char*>(buffer), static_cast<std::size_t>(size)}, is_decrypted)) return size;
    errno = ECONNRESET;
    return -1;
}

}  // namespace

ReadHook::ReadHook(Allows allows) : allows_(std::move(allows)) {
    active_hook = &allows_;
}

ReadHook::~ReadHook() {
    active_hook = nullptr;
}

}  // namespace lvs::checkers::sql

extern "C" ssize_t recv(int socket, void* buffer, std::size_t size, int flags) {
    static const auto real = reinterpret_cast<decltype(&recv)>(dlsym(RTLD_NEXT, "recv"));
    return lvs::checkers::sql::filtered(buffer, real(socket, buffer, size, flags), false);
}

extern "C" int SSL_read(SSL* ssl, void* buf, int num) {
    static const auto real = reinterpret_cast<decltype(&SSL_read)>(dlsym(RTLD_NEXT, "SSL_read"));
    return lvs::checkers::sql::filtered(buf, real(ssl, buf, num), true);
}
