// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/director/io/config_loader.hpp"

#include <sys/stat.h>
#include <unistd.h>
#include <algorithm>

#include "lvsd/director/io/drivers/certificates.hpp"
#include "lvsd/director/io/drivers/peer_channel.hpp"
#include "lvsd/director/io/run.hpp"
#include "lvsd/preflight/io/host_facts.hpp"
#include "lvsd/proxy/io/manager.hpp"
#include "lvsd/runtime/runtime.hpp"

namespace lvs::director {
namespace {

constexpr long kMostHanging = 16;  // threads

// When the newest file of the configuration was changed.
std::int64_t changed_ns(const config::Sources& sources) {
    std::int64_t out = 0;
    struct stat about {};
    for (const auto& file : sources.files)
        if (::stat(file.path.c_str(), &about) == 0)
            out = std::max(out, about.st_mtim.tv_sec * 1'000'000'000 + about.st_mtim.tv_nsec);
    return out;
}

ConfigLoaded with_fresh_files(ConfigLoaded out) {
    out.files.changed_ns = changed_ns(*out.files.sources);
    out.files.key = read_key(out.files.cluster);
    out.news = CertificateReader::reload(out.files.certificates, wall_clock_ns());
    out.interfaces = preflight::interface_names();
    return out;
}

// Skips parsing if the sources are unchanged. The channel's key file is not among the sources, so it is checked
// separately; load() reports its errors.
ConfigLoaded read_all(const std::string& path, const Files& before) {
    const auto& sources = *before.sources;
    if (!sources.files.empty() && sources.files.front().path == path && config::is_current(sources) &&
        read_key(before.cluster))
        return with_fresh_files({{}, true, before});
    auto loaded = load(path, sources.director);
    if (!loaded.config) return ConfigLoaded{std::move(loaded)};
    auto out = read_named_files(std::move(loaded), before);
    for (const auto& service : out.loaded.config->services)
        if (service.is_proxied())
            std::ranges::copy_if(addresses_of(service), std::inserter(out.occupied, out.occupied.end()),
                                 proxy::is_occupied);
    out.has_ipvs = ::access("/proc/net/ip_vs", F_OK) == 0;
    return out;
}

}  // namespace

ConfigLoaded read_named_files(config::Loaded loaded, Files before) {
    before.sources = std::make_shared<const config::Sources>(std::move(loaded.sources));
    before.cluster = loaded.config->cluster;
    before.certificates.configure(*loaded.config);
    return with_fresh_files({std::move(loaded), false, std::move(before)});
}

void ConfigReader::read(const std::string& path, const Files& in_force) {
    if (!blocking_worker_) blocking_worker_.emplace(loop_);
    if (threads_.use_count() <= kMostHanging)
        blocking_worker_->run([path, before = in_force, counted = threads_] { return read_all(path, before); },
                              [this](ConfigLoaded candidate) {
                                  timer_.expires_at({});
                                  done_(std::move(candidate));
                              });
    timer_.expires_after(kTimeout);
    timer_.async_wait([this, path, due = timer_.expiry()](error_code error) {
        if (error || timer_.expiry() != due) return;
        blocking_worker_.reset();  // its thread may hang for ever
        ConfigLoaded late;
        late.loaded.diagnostics.push_back({path, 0, 0,
                                           "this file and those it names could not be read in " + to_string(kTimeout) +
                                               "; check their disk or network file system"});
        done_(std::move(late));
    });
}

}  // namespace lvs::director
