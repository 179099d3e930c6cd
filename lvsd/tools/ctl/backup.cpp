// SPDX-License-Identifier: GPL-2.0-or-later
//
// `lvsctl backup`, `restore` and `report`. The program lvsd-backup does the work (lvsd/tools/backup/io/backup.hpp).
#include <fmt/format.h>
#include <unistd.h>

#include <chrono>
#include <filesystem>
#include <format>

#include "lvsd/base/io/this_host.hpp"
#include "lvsd/tools/ctl/change.hpp"
#include "lvsd/tools/ctl/lvsd_program.hpp"

namespace lvs::ctl {
namespace {

class ArchiveCommand : public Command {
protected:
    void declare_places(CLI::App& app, const std::string& otherwise) {
        app.add_option("FILE", file_, "the archive, a tar file with gzip")->required();
        app.add_option("--config", config_, "the configuration file of lvsd; default: " + otherwise)->type_name("PATH");
        app.add_option("--state-dir", state_dir_, "its state directory; default: " + otherwise)->type_name("PATH");
    }

    int run_program(const Context& context, const char* action, const char* verb, const std::string& last_line) const {
        const auto absolute = [](const std::string& path) {
            return path.empty() ? path : std::filesystem::absolute(path).string();
        };
        std::array<char, 256> host{};
        (void)::gethostname(host.data(), host.size() - 1);

        const auto done = run_helper("lvsd-backup", {action, absolute(file_), absolute(config_), absolute(state_dir_),
                                                     context.source.socket, director_.empty() ? host.data() : director_,
                                                     context.source.person.empty() ? "root" : context.source.person,
                                                     is_dry_run_ ? "dry-run" : "run"});
        if (done.status != 0) return report_failure(done.err.empty() ? "lvsd-backup was killed" : done.err);
        if (is_dry_run_) return report_dry_run(context, done.out);

        report_changed(true);
        if (context.json) return report_json(done.out);

        const auto summary = boost::json::parse(done.out);
        const std::chrono::seconds since_1970(summary.at("taken_us").as_int64() / 1'000'000);
        auto text = std::format("{} the state of {} as of {:%F %R} UTC, and these files:\n", verb,
                                text_of(summary.at("director")), std::chrono::sys_seconds(since_1970));
        for (const auto& file : summary.at("files").as_array())
            text += "  " + text_of(file) + '\n';
        for (const auto& note : summary.at("notes").as_array())
            text += text_of(note) + '\n';
        if (!context.host.empty()) text += fmt::format("The archive is on {}: {}\n", context.host, absolute(file_));
        return print(text + last_line + '\n');
    }

    void use_places_of(const status::Overview& running) {
        const auto& daemon = running.daemon;
        std::error_code ignored;
        const auto folder = std::filesystem::read_symlink(fmt::format("/proc/{}/cwd", daemon.pid), ignored);
        if (config_.empty() && !daemon.config.path.empty()) config_ = folder / daemon.config.path;
        if (state_dir_.empty() && !daemon.state_dir.empty()) state_dir_ = folder / daemon.state_dir;
        director_ = running.cluster.name;
    }

    std::string file_, config_, state_dir_, director_;
    bool is_dry_run_ = false;
};

class BackUp : public ArchiveCommand {
public:
    void declare(CLI::App& app) override { declare_places(app, "that of the running lvsd, or else the usual one"); }
    int run(const Context& context) override {
        if (const auto running = fetch_overview(context.source, {})) {
            for (const auto& alert : running->own_alerts())
                if (alert.kind == status::AlertKind::state_file)
                    fmt::print(stderr, "warning: the archive may be out of date: {}\n", printable(alert.summary));
            use_places_of(*running);
        }
        return run_program(context, "backup", "Saved",
                           "The archive has private keys. Keep it as secret as root's password.");
    }
};

class BugReport : public ArchiveCommand {
public:
    void declare(CLI::App& app) override {
        declare_places(app, "that of the running lvsd, or else the usual one");
        app.get_option("FILE")->required(false)->description("the archive; default: lvsd-report-TIME.tar.gz");
        app.footer("It also works while lvsd is stopped. In a cluster, run it on each director.");
    }
    int run(const Context& context) override {
        if (const auto running = fetch_overview(context.source, {})) use_places_of(*running);

        const auto now = std::chrono::floor<std::chrono::seconds>(std::chrono::system_clock::now());
        if (file_.empty()) file_ = std::format("lvsd-report-{:%Y%m%d-%H%M%S}.tar.gz", now);
        return run_program(context, "report", "Collected",
                           file_ + " has no secrets, but it has addresses and names. Read it before you send it.");
    }
};

class Restore : public ArchiveCommand {
public:
    void declare(CLI::App& app) override {
        declare_places(app, "as in the archive");
        app.add_flag("--force", force_, "also replace a configuration, a state or other files; copies of them stay");
        declare_dry_run(app, is_dry_run_);
        app.footer(
            "lvsd must be stopped. If a member of the cluster still runs, `lvsctl cluster join` needs no archive.");
    }
    int run(const Context& context) override {
        if (!is_dry_run_ && fetch_overview(context.source, {}))
            return report_failure(fmt::format("lvsd is running; stop it first: {}", this_host().stop));
        return run_program(context, force_ ? "force-restore" : "restore", "Restored", "Now enable and start lvsd.");
    }

private:
    bool force_ = false;
};

constexpr std::array kBackup{CommandRow{"backup", "save the configuration, keys, certificates, overrides and history",
                                        "lvsctl backup /root/lvsd.tar.gz", make_command<BackUp>},
                             CommandRow{"report", "write one archive for a bug report, without secrets",
                                        "lvsctl report /root/report.tar.gz", make_command<BugReport>},
                             CommandRow{"restore", "bring a backup back, while lvsd is stopped",
                                        "lvsctl restore /root/lvsd.tar.gz", make_command<Restore>}};

}  // namespace

std::span<const CommandRow> backup_commands() {
    return kBackup;
}

}  // namespace lvs::ctl
