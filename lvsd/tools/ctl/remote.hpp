// SPDX-License-Identifier: GPL-2.0-or-later
//
// `lvsctl --host`: ssh(1) runs the same command line on the director. So `doctor` and `trace` see that machine, and the
// rights are those of the account there. Private to lvsctl.
#pragma once

#include <span>
#include <string>

#include "lvsd/tools/ctl/command.hpp"

namespace lvs::ctl {

// The other lvsctl gets this option with the person. It then ignores --host, and takes a draft from its standard input.
inline constexpr const char* kSshOption = "--by-ssh";

// Runs this command line on another host.
// `host` is [USER@]HOST[:PORT], and `words` are the arguments of this process. Returns the exit status. If SSH fails or
// the host has no lvsctl, it prints that and returns kFailed.
[[nodiscard]] int run_over_ssh(const std::string& host, std::span<char*> words, const Context& context);

// The person behind sudo, doas or su; empty: none.
[[nodiscard]] std::string person_of_session();

}  // namespace lvs::ctl
