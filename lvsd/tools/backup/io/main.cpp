// SPDX-License-Identifier: GPL-2.0-or-later
//
// lvsctl starts this program (backup.hpp). It prints the Summary as JSON, or an error on standard error.
//
//   lvsd-backup backup|report|restore|force-restore ARCHIVE CONFIG STATE_DIR SOCKET DIRECTOR USER run|dry-run
#include <fmt/format.h>

#include <boost/json.hpp>

#include "lvsd/director/io/run.hpp"
#include "lvsd/tools/backup/io/backup.hpp"

namespace {

lvs::Result<lvs::backup::Summary> run_action(const std::string& action, lvs::backup::Request request) {
    try {
        if (action != "backup" && action != "report") return lvs::backup::restore(request);
        const lvs::director::Options defaults;
        if (request.config.empty()) request.config = defaults.config_path;
        if (request.state_dir.empty()) request.state_dir = defaults.state_dir;
        return action == "report" ? lvs::backup::report(request) : lvs::backup::back_up(request);
    } catch (const std::exception& error) {  // std::filesystem throws
        return lvs::refusal(error.what());
    }
}

}  // namespace

int main(int argc, char** argv) {
    const std::string action = argc == 9 && argv[2][0] == '/' ? argv[1] : "";
    if (action != "backup" && action != "report" && action != "restore" && action != "force-restore") {
        fmt::print(stderr, "lvsd-backup is started by lvsctl, see lvsctl(1)\n");
        return 2;
    }

    const auto done = run_action(action, {argv[2], argv[3], argv[4], argv[5], argv[6], action == "force-restore",
                                          std::string(argv[8]) == "dry-run", argv[7]});
    if (!done) {
        fmt::print(stderr, "{}\n", to_string(done.error()));
        return 1;
    }

    boost::json::object summary{{"archive", argv[2]},
                                {"director", done->director},
                                {"taken_us", done->taken_us},
                                {"files", boost::json::array(done->files.begin(), done->files.end())},
                                {"notes", boost::json::array(done->notes.begin(), done->notes.end())}};
    if (std::string(argv[8]) == "dry-run") {
        summary.insert({{"dry_run", true},
                        {"changes", !done->lines.empty()},
                        {"notice", fmt::format("{}", fmt::join(done->notes, " "))}});
        summary["lines"] = boost::json::array(done->lines.begin(), done->lines.end());
        auto& refusals = summary["refusals"].emplace_array();
        for (const auto& text : done->refusals)
            refusals.push_back({{"director", argv[6]}, {"text", text}});
    }
    fmt::print("{}\n", serialize(summary));
    return 0;
}
