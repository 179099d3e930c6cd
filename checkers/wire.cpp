// SPDX-License-Identifier: GPL-2.0-or-later
#include "checkers/wire.hpp"

#include <algorithm>

#include "checkers/wire_entry.hpp"

namespace lvs::checkers::wire {

namespace {

// Accepts only printable reasons: they reach logs and the bus, and an attacker may control the worker.
bool is_valid_reason(const std::string& text) {
    return text.size() <= kMaxReason && std::ranges::all_of(text, [](char c) { return c >= ' ' && c <= '~'; });
}

}  // namespace

struct Rules : CommonRules {
    using Count = std::uint32_t;
    static constexpr std::uint64_t kMeaning = 10;

    using CommonRules::validate;
    static bool validate(Outcome outcome) { return outcome <= Outcome::unchecked; }
    static bool validate(const Transition& transition) { return is_valid_reason(transition.reason); }
    static bool validate(const Status& status) { return is_valid_reason(status.reason); }
    static bool validate(const model::MysqlPosition& position) {
        return position.executed.size() <= model::kMaxGtidRanges;
    }
    static bool validate(const model::MariadbPosition& position) {
        return position.logged.size() + position.applied.size() <= model::kMaxGtidRanges;
    }
    static bool validate(runner::CommandEnd::How how) { return how <= runner::CommandEnd::How::lost; }
    static bool validate(const runner::CommandEnd& end) {
        return std::max(end.output.size(), end.errors.size()) <= runner::CommandEnd::kMaxTail;
    }
    static bool validate(const runner::WatchedFile& file) { return file.text.size() <= runner::WatchedFile::kMaxFile; }

    static void write(WireWriter& out, const CheckSpec& spec) { write_spec(out, spec); }
    static void read(WireReader& in, CheckSpec& spec) { read_spec(in, spec); }

    // Only the daemon sets `is_assumed`, so it is not sent.
    template <class Visit>
    static void for_each_sent(Either<Transition> auto& transition, Visit visit) {
        boost::pfr::for_each_field(transition, [&](auto& member) {
            if (static_cast<const void*>(&member) != &transition.is_assumed) visit(member);
        });
    }
    static void write(WireWriter& out, const Transition& transition) {
        for_each_sent(transition, [&out](const auto& member) { Codec<Rules>::write(out, member); });
    }
    static void read(WireReader& in, Transition& transition) {
        for_each_sent(transition, [&in](auto& member) { Codec<Rules>::read(in, member); });
    }
};

bool Put::add(const CheckSpec& check) {
    if (checks.size() == kMaxEntries) return false;

    std::vector<FileText> new_files;
    for (const auto& [key, value] : check.params) {
        const auto* file = std::get_if<FileText>(&value);
        if (file == nullptr) continue;

        const auto known = std::ranges::find(files, file->path, &FileText::path);
        if (known == files.end())
            new_files.push_back(*file);
        else if (*known != *file)
            return false;
    }

    files.insert(files.end(), new_files.begin(), new_files.end());
    checks.push_back(check);
    return true;
}

void Put::link_files() {
    for (auto& check : checks)
        for (auto& [key, value] : check.params.edit())
            if (auto* file = std::get_if<FileText>(&value)) {
                const auto sent = std::ranges::find(files, file->path, &FileText::path);
                if (sent != files.end()) *file = *sent;
            }

    for (std::size_t i = 1; i < checks.size(); ++i)
        if (checks[i].params == checks[i - 1].params) checks[i].params = checks[i - 1].params;
}

}  // namespace lvs::checkers::wire

template struct lvs::WorkerProtocol<lvs::checkers::wire::ToWorker, lvs::checkers::wire::FromWorker,
                                    lvs::checkers::wire::Rules>;
