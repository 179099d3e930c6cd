// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/director/reload/io/config_loader.hpp"

#include <fmt/core.h>
#include <sys/stat.h>
#include <unistd.h>
#include <algorithm>
#include <filesystem>
#include <span>

#include "lvsd/base/io/runtime.hpp"
#include "lvsd/certificates/io/certificate_reader.hpp"
#include "lvsd/cluster/replication/io/bundle_files.hpp"
#include "lvsd/director/io/run.hpp"
#include "lvsd/director/reload/io/address_probe.hpp"
#include "lvsd/director/reload/io/path_faults.hpp"
#include "lvsd/director/reload/io/port_probe.hpp"
#include "lvsd/host/preflight/io/host_facts.hpp"

namespace lvs::director {
namespace {

constexpr long kMaxHanging = 16;  // threads

// When the newest file of the configuration was changed.
std::int64_t changed_ns(const config::Sources& sources) {
    std::int64_t out = 0;
    struct stat about {};
    for (const auto& file : sources.files)
        if (::stat(file.path.c_str(), &about) == 0)
            out = std::max(out, about.st_mtim.tv_sec * 1'000'000'000 + about.st_mtim.tv_nsec);
    return out;
}

ConfigLoaded with_fresh_files(ConfigLoaded out, const Places& places) {
    out.files.changed_ns = changed_ns(*out.files.sources);
    out.files.restricted = cluster::restricted_texts(*out.files.sources);
    out.files.key = read_key(out.files.cluster, places.state_dir);
    CertificateReader::reload(out.files.certificates, wall_clock_ns());
    out.interfaces = preflight::interface_names();
    for (const auto& [prefix, interface] : preflight::read_addresses())
        out.local.insert(prefix.address);
    return out;
}

// `include` looks beside the file that has it. So a copy of the main file in another folder loses the included files.
std::optional<config::Diagnostic> files_left_behind(const config::Sources& sources, const std::string& main) {
    const auto& path = sources.files.front().path;
    const auto folder = std::filesystem::path(main).parent_path();
    for (std::size_t i = 0; i < sources.patterns.size(); ++i)
        if (const auto& pattern = sources.written_patterns[i];
            sources.patterns[i].second.empty() && !config::files_matching(folder / pattern).empty())
            return config::Diagnostic{path, 0, 0,
                                      fmt::format("`include` finds no {} beside this file, so those beside {} would be "
                                                  "lost; copy them, too, or remove the pattern",
                                                  pattern, main)};
    return std::nullopt;
}

// lvsd reads the files of absolute patterns itself. Standard input stands for lvsd's own file, and includes what that
// would.
config::Loaded load_draft(const model::DraftFiles& draft, const std::string& main, const std::string& director) {
    const bool is_piped = draft.front().path == model::kStandardInput;
    const auto folder = main.substr(0, main.rfind('/') + 1);
    const auto path = is_piped ? folder + "(standard input)" : draft.front().path;

    config::Texts texts{{path, draft.front().text}};
    for (const auto& file : std::span(draft).subspan(1))
        texts.emplace(file.path, file.text);
    for (const auto& pattern : config::included_patterns(draft.front().text)) {
        if (!is_piped && !pattern.starts_with('/')) continue;
        for (const auto& included : config::files_matching(pattern.starts_with('/') ? pattern : folder + pattern)) {
            const auto text = config::read_included_file(included);
            if (!text) return {{}, {config::public_error(included, "cannot be read: " + text.error().context)}, {}, {}};
            texts.emplace(included, *text);
        }
    }

    auto loaded = load(path, director, &texts);
    if (!loaded.config) return loaded;
    const auto key = read_key(loaded.config->cluster, "");  // with texts, load() accepts a missing file
    if (!key) return {{}, {config::public_error(path, to_string(key.error()))}, {}, {}};
    return loaded;
}

// Skips parsing if the sources are unchanged. The channel's key file is not among the sources, so it is checked
// separately; load() reports its errors.
ConfigLoaded read_all(const ReadConfig& request, const Places& places, const Files& before) {
    const auto& sources = *before.sources;
    const bool may_be_same = request.draft.empty() && !sources.files.empty() &&
                             sources.files.front().path == request.path &&
                             (!request.files || request.files->hash == before.bundle->hash);
    if (may_be_same && config::is_current(sources) && read_key(before.cluster, places.state_dir))
        return with_fresh_files({{}, true, before}, places);

    const auto bundle = request.files ? cluster::decode<cluster::Bundle>(request.files->text) : std::nullopt;
    const auto texts = bundle ? cluster::texts_of(*bundle, request.path) : config::Texts();
    if (request.files && !texts.contains(request.path))
        return {{.config = {},
                 .diagnostics = {config::public_error(request.path, "its text has not arrived")},
                 .warnings = {},
                 .sources = {}}};

    auto loaded = !request.draft.empty() ? load_draft(request.draft, places.config, sources.director)
                                         : load(request.path, sources.director, bundle ? &texts : nullptr);
    if (!loaded.config) return ConfigLoaded{std::move(loaded)};
    if (const auto error = bundle ? std::nullopt : files_left_behind(loaded.sources, places.config))
        return {{.config = {}, .diagnostics = {*error}, .warnings = {}, .sources = {}}};

    auto path_faults = refused_paths(loaded, places.config, places.state_dir);
    std::ranges::move(unwritable_logs(*loaded.config), std::back_inserter(path_faults));

    auto candidate = read_named_files(std::move(loaded), places, before);
    candidate.path_faults = std::move(path_faults);
    if (bundle) candidate.files.bundle = request.files;
    if (!request.draft.empty()) candidate.files.changed_ns = wall_clock_ns();
    for (const auto& file : request.draft)
        if (file.is_restricted) candidate.files.restricted.push_back(hash_of(file.text));

    candidate.port_probe = probe_ports(*candidate.loaded.config);
    candidate.has_ipvs = ::access("/proc/net/ip_vs", F_OK) == 0;
    return candidate;
}

ConfigLoaded read_and_compare(const ReadConfig& request, const Places& places, const Files& before) {
    auto out = read_all(request, places, before);
    if (request.files && is_missing(out.files.key)) out.files.key = before.key;  // WriteFiles makes the file
    if (request.running_addresses && out.loaded.config)
        out.address_probe = probe_addresses(out.loaded.config->routers, *request.running_addresses);
    if (request.known && out.loaded.diagnostics.empty())
        if (const auto bundle = cluster::decode<cluster::Bundle>(out.files.bundle->text))
            out.disk = cluster::compare_files(*bundle, places.config, *request.known);
    return out;
}

}  // namespace

ConfigLoaded read_named_files(config::Loaded loaded, const Places& places, Files before) {
    const auto bundle = cluster::bundle_of(loaded.sources, places.config);
    before.bundle = cluster::blob_of(bundle);
    before.texts.clear();
    for (const auto& file : bundle.files)
        before.texts.push_back(hash_of(file.text));
    before.sources = std::make_shared<const config::Sources>(std::move(loaded.sources));
    before.cluster = loaded.config->cluster;
    before.certificates.configure(*loaded.config);
    CertificateReader::read_witness(before.certificates, before.cluster.witness);
    return with_fresh_files({std::move(loaded), false, std::move(before)}, places);
}

void ConfigReader::read(const ReadConfig& request, const Files& in_force) {
    if (!blocking_worker_) blocking_worker_.emplace(loop_);
    if (threads_.use_count() <= kMaxHanging)
        blocking_worker_->run([request, places = places_, before = in_force,
                               counted = threads_] { return read_and_compare(request, places, before); },
                              [this](ConfigLoaded candidate) {
                                  timer_.cancel();
                                  done_(std::move(candidate));
                              });

    timer_.start(kTimeout, [this, path = request.path] {
        blocking_worker_.reset();  // its thread may hang for ever
        ConfigLoaded late;
        late.loaded.diagnostics.push_back(
            config::public_error(path, "this file and those it names could not be read in " + to_string(kTimeout) +
                                           "; check their disk or network file system"));
        done_(std::move(late));
    });
}

}  // namespace lvs::director
