// SPDX-License-Identifier: GPL-2.0-or-later
//
// The code that a portable program needs, and that no static library of Debian has.
#include <fmt/format-inl.h>
#include <unistd.h>

#include <cstdint>
#include <cstdlib>
#include <locale>

// libstdc++.a calls arc4random(), which came with glibc 2.36.
extern "C" std::uint32_t __wrap_arc4random() {
    std::uint32_t number = 0;
    if (::getentropy(&number, sizeof number) != 0) std::abort();
    return number;
}

// There is no libfmt.a. The header has its functions; these are the templates that the programs take from libfmt.so.
namespace detail = fmt::detail;

template char detail::decimal_point_impl<char>(detail::locale_ref);
template detail::thousands_sep_result<char> detail::thousands_sep_impl<char>(detail::locale_ref);
template detail::dragonbox::decimal_fp<float> detail::dragonbox::to_decimal<float>(float) noexcept;
template detail::dragonbox::decimal_fp<double> detail::dragonbox::to_decimal<double>(double) noexcept;
template detail::locale_ref::locale_ref(const std::locale&);
template std::locale detail::locale_ref::get<std::locale>() const;
