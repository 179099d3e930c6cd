// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/host/preflight/configured_paths.hpp"

#include <fmt/core.h>

#include <set>
#include <tuple>

namespace lvs::preflight {
namespace {

class PathCollector {
public:
    explicit PathCollector(const model::Config& config) : config_(config) {}

    std::vector<ConfiguredPath> collect() {
        for (const auto& tracker : config_.trackers)
            add_tracker(tracker);

        add_file("[cluster]: `key_file`", PathUse::read, config_.cluster.key_file);
        add_file("[acme]: `ca_file`", PathUse::read, config_.acme.ca_file);
        add_program("[acme]: `dns_hook`", config_.acme.dns_hook, "lvsd-acme");
        add_program("[notify]", config_.notify.command, config_.notify.user);
        if (const auto* socket = std::get_if<std::string>(&config_.metrics.listen))
            add_file("[metrics]: `listen`", PathUse::listen, *socket);

        for (const auto& router : config_.routers) {
            const auto table = fmt::format("[virtual_router.{}]", router.name);
            add_program(table + ": `notify`", router.notify, config_.notify.user);
            add_program(table + ": `claim`", router.claim, config_.notify.user);
        }

        for (const auto& service : config_.services)
            add_service(service);
        return std::move(paths_);
    }

private:
    void add_tracker(const model::Tracker& tracker) {
        const auto table = fmt::format("[tracker.{}]", tracker.name);
        add_check(table, tracker.check);
        add_program(table, tracker.script, tracker.user.empty() ? config_.global.checker_user : tracker.user);
        if (tracker.kind == model::TrackerKind::file) add_file(table + ": `file`", PathUse::read, tracker.target);
    }

    void add_service(const model::VirtualService& service) {
        const auto table = fmt::format("[virtual_service.{}]", service.name);
        add_program(table + ": `notify`", service.notify, config_.notify.user);
        if (service.runs_on(model::Planes::proxy))
            add_file(table + ": `access_log_file`", PathUse::append, service.proxy.access_log_file);

        for (const auto& route : service.routes)
            if (const auto* webroot = std::get_if<model::Webroot>(&route.action))
                add_file(table + ": `webroot`", PathUse::read, webroot->directory + route.match.paths.at(0));

        for (const auto& server : service.servers)
            for (const auto& check : server.checks)
                add_check(table, check);
    }

    void add_check(const std::string& table, const model::Check& check) {
        const auto* command = param<std::vector<std::string>>(check.params, "command");
        const auto* file = check.kind == "file" ? param<std::string>(check.params, "path") : nullptr;
        if (command == nullptr && file == nullptr) return;

        const bool is_new = seen_checks_.insert(check.params).second;
        if (!is_new) return;

        const auto* user = param<std::string>(check.params, "user");
        if (command != nullptr) add_program(table + ": check", *command, user != nullptr ? *user : "nobody");
        if (file != nullptr) add_file(table + ": check", PathUse::read, *file);
    }

    void add_file(const std::string& where, PathUse use, const std::string& path) {
        if (!path.empty()) paths_.push_back({.where = where, .use = use, .path = path});
    }

    void add_program(const std::string& where, const std::vector<std::string>& argv, const std::string& user) {
        if (argv.empty() || argv.front().empty()) return;
        paths_.push_back({.where = where, .use = PathUse::run, .path = argv.front(), .argv = argv, .user = user});
    }

    const model::Config& config_;
    std::set<Params> seen_checks_;
    std::vector<ConfiguredPath> paths_;
};

}  // namespace

bool ConfiguredPath::is_same_use(const ConfiguredPath& other) const {
    return std::tie(use, path, argv, user) == std::tie(other.use, other.path, other.argv, other.user);
}

std::vector<ConfiguredPath> configured_paths(const model::Config& config) {
    return PathCollector(config).collect();
}

}  // namespace lvs::preflight
