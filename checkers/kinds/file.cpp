// SPDX-License-Identifier: GPL-2.0-or-later
//
// file: reads the state of the server from a local file, whenever the file changes.
#include <array>
#include <cerrno>

#include "checkers/kind.hpp"
#include "checkers/kinds/agent_reply.hpp"
#include "checkers/reason.hpp"
#include "lvsd/base/text.hpp"
#include "lvsd/config/model/tracker_check.hpp"

namespace lvs::checkers {

namespace {

constexpr std::array<std::string_view, 3> kMissing{"up", "down", "unchecked"};

constexpr std::array kFileKeys{
    KeySpec{.key = "path",
            .shown_to = Audience::everybody,
            .required = true,
            .min = 2,
            .max = 4095,
            .doc = "The absolute path of the file. The file must be on this host, not on a network file system.",
            .example = R"("/run/app/state")"},
    KeySpec{.key = "missing",
            .type = ValueType::choice,
            .fallback = "down",
            .choices = kMissing,
            .doc = "The state of the server if the file does not exist. `unchecked`: the health does not change.",
            .example = R"("up")"},
};

struct FilePlan final : Plan {
    std::string path;
    std::string missing;
    bool is_tracker = false;
    [[nodiscard]] Transport transport() const override { return Transport::local; }
    [[nodiscard]] LocalFact fact() const override { return LocalFile{path}; }
    [[nodiscard]] std::unique_ptr<Probe> start(const Endpoint& target, std::uint64_t seed) const override;
};

// The file exists, but nobody knows what it means. That must not keep clients from a server or a director.
Verdict unclear(const std::string& why) {
    auto verdict = Verdict::skipped("not checked: " + why);
    verdict.counts_as_up = true;
    return verdict;
}

// Every user sees the reason, and the file may be private. So the reason repeats only words that have a meaning.
Verdict evaluate_line(std::string_view line) {
    const auto text = trimmed(line.substr(0, line.find('#')));
    if (text.empty()) return Verdict::good("the file exists");

    if (const auto words = known_words(text); !words.empty()) return evaluate_agent_reply(words, "the file");

    if (const auto number = parse_number(text.substr(0, text.find_first_of(" \t"))))
        return *number == 0 ? Verdict::bad("the file says 0") : Verdict::good("the file has a number above 0");

    return unclear("expected up, down, drain, maint, a number or a percentage in the first line");
}

class FileProbe final : public Probe {
public:
    explicit FileProbe(const FilePlan& plan) : plan_(plan) {}
    Step on_connected() override { return Step::wait(); }
    Step on_data(std::span<const std::uint8_t> /*bytes*/) override { return Step::wait(); }

    Verdict on_file(const runner::WatchedFile& file) override {
        if (file.error == ENOENT) return when_missing();
        if (file.error == EINVAL) return unclear("the path is not a regular file");
        if (file.error == EFBIG) return unclear("the file has more than 4 KiB");
        if (file.error != 0) return when_unreadable(file.error);

        // A director cannot be drained in part, so for a tracker "drain" and "maint" mean down.
        const auto verdict = evaluate_line(std::string_view(file.text).substr(0, file.text.find_first_of("\r\n")));
        return plan_.is_tracker && verdict.advice != Advice::none ? Verdict::bad(verdict.reason) : verdict;
    }

private:
    [[nodiscard]] Verdict when_missing() const {
        if (plan_.missing == "up") return Verdict::good("there is no such file");
        if (plan_.missing == "down") return Verdict::bad("there is no such file");
        return Verdict::skipped("not checked: there is no such file");
    }

    // A fault of this host says nothing about a server. But a tracker judges this host, and another one can take over.
    [[nodiscard]] Verdict when_unreadable(int error_number) const {
        const auto why = "cannot read the file: " + std::generic_category().message(error_number);
        if (plan_.is_tracker && !is_shortage(error_number)) return Verdict::bad(why);
        return Verdict::skipped("not checked: " + why);
    }

    const FilePlan& plan_;
};

std::unique_ptr<Probe> FilePlan::start(const Endpoint& /*target*/, std::uint64_t /*seed*/) const {
    return std::make_unique<FileProbe>(*this);
}

Result<PlanPtr> make_file(const Params& params) {
    auto plan = std::make_shared<FilePlan>();
    plan->path = value_or<std::string>(params, "path", "");
    plan->missing = value_or<std::string>(params, "missing", "down");
    plan->is_tracker = params.contains(model::kIsTracker);
    if (!plan->path.starts_with('/') || plan->path.ends_with('/') || plan->path.find('\0') != std::string::npos)
        return fail(std::errc::invalid_argument, "path must be the absolute path of a file");
    return plan;
}

}  // namespace

const Kind kFile{
    {.kind = "file",
     .doc =
         "Reads the state of the server from the first line of a file: up, ready, a number above 0, or nothing; down, "
         "failed, stopped or 0; drain (no new connections); maint (maintenance); or a percentage of the configured "
         "weight, as in \"75%\". Text after # is ignored. Any other line counts as up, and raises an alert. "
         "lvsd reads the file again when it changes, and applies the new state at once: `rise` and `fall` do not "
         "count.",
     .keys = kFileKeys,
     .needs_port = false,
     .has_socket = false},
    make_file};

}  // namespace lvs::checkers
