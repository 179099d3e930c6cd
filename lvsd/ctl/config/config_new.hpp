// SPDX-License-Identifier: GPL-2.0-or-later
//
// lvsctl config new: asks five questions and writes a configuration that `lvsd --check` accepts, and the key of the
// cluster beside it. The questions and the text are pure (first_config()); the command reads the answers from standard
// input, one a line.
#pragma once

#include <string>

#include "lvsd/ctl/command.hpp"
#include "lvsd/ctl/config/first_config.hpp"

namespace lvs::ctl {

class ConfigNew : public Command {
public:
    void declare(CLI::App& app) override;
    int run(const Context& context) override;

private:
    std::string file_ = "/etc/lvsd/lvsd.toml";
};

}  // namespace lvs::ctl
