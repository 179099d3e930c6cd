// SPDX-License-Identifier: GPL-2.0-or-later
//
// Standard output of lvsctl. A terminal gets colours, and a pager for long texts. A file or pipe gets plain text.
#pragma once

#include <string>

#include "lvsd/tools/ctl/ctl.hpp"

namespace lvs::ctl {

// Returns the view for standard output. A terminal has colours, unless NO_COLOR is set (https://no-color.org) or TERM
// is dumb. A file or pipe gets the width `other_width`.
[[nodiscard]] View view_of_terminal(std::size_t other_width = kAnyWidth);

// Prints the text. Returns the exit status: 1 if it could not be written, for example because a disk is full.
int print(const std::string& text);

// Prints the text, and returns the exit status. With `use_pager`, a text that is longer than the terminal's screen goes
// through $PAGER (less, if that is not set).
int print_paged(const std::string& text, bool use_pager);

}  // namespace lvs::ctl
