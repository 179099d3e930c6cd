// SPDX-License-Identifier: GPL-2.0-or-later
//
// libpq has no callback for the bytes that it reads, and a peek at its socket would miss those that arrive a moment later.
// So lvsd-dbchecker defines recv() and SSL_read() itself, and the dynamic linker gives these to the library.
#pragma once

#include <functional>
#include <string_view>

namespace lvs::checkers::sql {

// While it exists, it sees all that its thread reads. With TLS it gets both the encrypted and the decrypted bytes.
class ReadHook {
public:
    // False: the read fails.
    using Allows = std::function<bool(std::string_view bytes, bool is_decrypted)>;
    explicit ReadHook(Allows allows);
    ReadHook(const ReadHook&) = delete;
    ReadHook& operator=(const ReadHook&) = delete;
    ~ReadHook();

private:
    Allows allows_;
};

}  // namespace lvs::checkers::sql
