// SPDX-License-Identifier: GPL-2.0-or-later
//
// The commands plan, apply, reload, confirm, history and rollback.
#include <fmt/core.h>

#include <ctime>

#include "lvsd/tools/ctl/cells.hpp"
#include "lvsd/tools/ctl/change.hpp"
#include "lvsd/tools/ctl/lvsd_program.hpp"

namespace lvs::ctl {
namespace {

namespace json = boost::json;

constexpr const char* kDraftHelp =
    "configuration file, or - for standard input; default: the file lvsd was started with";

MethodCall apply_call(const model::DraftFiles& draft, CallOptions options) {
    if (!draft.empty()) options["files"] = draft;
    return {"Apply", {draft.empty() ? std::string() : draft.front().path, std::move(options)}};
}

json::array list_in(const json::value& answer, const char* name) {
    const auto* found = answer.as_object().if_contains(name);
    return found != nullptr ? found->as_array() : json::array();
}

std::string readable(const json::value& plan) {
    std::string out;
    if (const auto notice = text_of(plan.at("notice")); !notice.empty()) out += notice + '\n';
    for (const auto& line : plan.at("lines").as_array())
        out += text_of(line) + '\n';
    if (const auto* checks = plan.as_object().if_contains("checks"))
        for (const auto& check : checks->as_array())
            out += "  " + text_of(check.at("text")) + '\n';
    return out.empty() ? "Nothing would change.\n" : out;
}

const char* director_result_text(const json::value& director, bool is_new) {
    const auto& result = director.at("result");
    if (result == "absent") return "cannot be reached, and catches up when it returns";
    if (result == "unwritten") return "applied, but its files are not written yet; see lvsctl status there";
    return is_new || director.at("changes") == true ? "applied" : "has it already";
}

std::string applied_text(const json::value& answer) {
    const auto* found = answer.as_object().if_contains("directors");
    const auto directors = list_in(answer, "directors");
    const bool is_new = found != nullptr && answer.at("revision") != 0;
    const auto* unchanged =
        is_new && directors.size() > 1 ? "Nothing changed on this director.\n" : "Nothing changed.\n";
    auto text = answer.at("changes").as_bool() ? readable(answer) : unchanged;

    for (const auto& each : directors) {
        const auto name = text_of(each.at("name"));
        if (directors.size() > 1 || each.at("result") != "applied")
            text += fmt::format("{}: {}\n", name, director_result_text(each, is_new));
        for (const auto& note : each.at("notes").as_array())
            text += fmt::format("{}: {}\n", name, text_of(note));
    }

    if (found == nullptr || answer.at("confirm_within_us") == 0) return text;
    const Duration span = std::chrono::microseconds(answer.at("confirm_within_us").to_number<std::int64_t>());
    return text + fmt::format("lvsd goes back in {}, unless you run: lvsctl confirm\n", to_string(span));
}

// A new revision has written files, even if no setting differs.
bool has_applied_something(const json::value& answer) {
    if (answer.at("changes").as_bool()) return true;
    const auto* directors = answer.as_object().if_contains("directors");
    const auto has_changed = [](const json::value& each) { return each.at("changes").as_bool(); };
    return directors != nullptr &&
           (answer.at("revision") != 0 || std::ranges::any_of(directors->as_array(), has_changed));
}

void print_warnings(const Context& context, const json::value& plan) {
    if (const auto* warnings = plan.as_object().if_contains("warnings"); warnings != nullptr && !context.json)
        for (const auto& warning : warnings->as_array())
            fmt::print(stderr, "lvsctl: warning: {}\n", text_of(warning));
}

// Returns this director's plan, and the notes of the other directors.
std::string dry_run_text(const json::value& answer) {
    auto text = readable(answer);
    for (const auto& each : list_in(answer, "directors")) {
        const auto name = text_of(each.at("name"));
        if (each.at("result") == "accepts" && each.at("changes") == true && answer.at("changes") == false)
            text += name + " has another configuration, and would change.\n";
        for (const auto& note : each.at("notes").as_array())
            text += fmt::format("{}: {}\n", name, text_of(note));
    }
    return text;
}

std::string refusal_lines(const json::value& answer, std::string_view lead) {
    std::string out;
    for (const auto& each : list_in(answer, "refusals"))
        out += fmt::format("{}{} would refuse: {}\n", lead, text_of(each.at("director")),
                           printable_lines(std::string_view(each.at("text").as_string())));
    return out;
}

class Plan : public Command {
public:
    [[nodiscard]] std::string draft_path() const override { return file_; }
    void declare(CLI::App& app) override {
        app.add_option("FILE", file_, kDraftHelp);
        app.footer("This changes nothing. Exit status: 0 nothing would change, 2 something would change, 1 error.");
    }
    int run(const Context& context) override {
        const auto call = file_.empty() ? MethodCall{"Plan", {file_}} : apply_call(context.draft, {{"dry_run", true}});
        const auto answer = ask_patiently(context.source, call, "the plan");
        if (!answer) return report_error(answer.error());

        const auto plan = json::parse(*answer);
        print_warnings(context, plan);
        const int printed = context.json
                                ? report_json(*answer)
                                : print_paged(dry_run_text(plan) + refusal_lines(plan, "! "), context.use_pager);
        if (printed != 0) return kFailed;
        return plan.at("changes").as_bool() ? 2 : 0;
    }

private:
    std::string file_;
};

// The options that apply and rollback have in common.
class RolloutCommand : public Command {
protected:
    void declare_rollout(CLI::App& app) {
        app.add_flag("--force", force_,
                     "apply it even if it removes many servers, or the last server or certificate of a service, or "
                     "replaces a file that was edited on another director, or a member could not balance traffic");
        declare_dry_run(app, is_dry_run_);
        auto* local =
            app.add_flag("--local", is_local_, "only on this director; unlike after reload, no member takes it later");
        app.add_flag("--partial", is_partial_, "go on without members that cannot be reached; they catch up later")
            ->excludes(local);
        app.add_option("--confirm", confirm_, "go back after this time, unless lvsctl confirm follows")
            ->check(is_duration())
            ->check(is_not_zero());
    }
    [[nodiscard]] CallOptions options() const {
        const auto* shared_scope = is_partial_ ? "partial" : "cluster";
        CallOptions out{{"scope", std::string(is_local_ ? "local" : shared_scope)},
                        {"confirm_us", microseconds(confirm_)}};
        if (force_) out["force"] = true;
        if (is_dry_run_) out["dry_run"] = true;
        return out;
    }
    [[nodiscard]] int roll_out(const Context& context, MethodCall call) const {
        const auto answer = ask_patiently(context.source, std::move(call), "the plans and the new checks");
        return answer && is_dry_run_ ? report_dry_run(context, *answer) : report(context, answer);
    }
    static int report(const Context& context, const Result<std::string>& answer) {
        if (!answer) return report_error(answer.error());
        const auto whole = json::parse(*answer);
        report_changed(has_applied_something(whole));
        print_warnings(context, whole);
        return context.json ? report_json(*answer) : print(applied_text(whole));
    }
    [[nodiscard]] bool changes_all() const { return !is_local_ && !is_dry_run_; }

private:
    bool is_local_ = false, is_partial_ = false, force_ = false, is_dry_run_ = false;
    std::string confirm_;
};

class Apply : public RolloutCommand {
public:
    [[nodiscard]] std::string draft_path() const override { return file_; }
    void declare(CLI::App& app) override {
        app.add_option("FILE", file_, kDraftHelp);
        declare_rollout(app);
        app.footer(
            "Every member of the cluster plans it, and nothing changes unless all accept. The backups apply it first. "
            "Then lvsd writes the files on all directors. Without other members, or with --local, it writes no file "
            "unless --confirm is given, and the next reload applies the file lvsd was started with. Standard input is "
            "written unless --local is given.");
    }
    int run(const Context& context) override {
        const int status = roll_out(context, apply_call(context.draft, options()));
        if (status == kDone && changes_all()) warn_of_other_directors(context);
        return status;
    }

private:
    std::string file_;
};

struct Reload : RolloutCommand {
    void declare(CLI::App& app) override {
        app.footer(
            "This is the same as systemctl reload lvsd, but it shows the changes or the errors. It writes no file. "
            "lvsctl apply changes all directors, and has --force.");
    }
    int run(const Context& context) override {
        return report(context, ask_patiently(context.source, {"Reload"}, "the plan and the new checks"));
    }
};

class Rollback : public RolloutCommand {
public:
    void declare(CLI::App& app) override {
        app.add_option("NUMBER", number_, "of lvsctl history; default: the configuration before this one")
            ->check(CLI::Range(1U, UINT32_MAX).description(""));
        declare_rollout(app);
        app.footer(
            "This is an apply of the former files, and it writes them. Between two configurations that were "
            "only this director's, it stays on this director.");
    }
    int run(const Context& context) override { return roll_out(context, {"Rollback", {number_, options()}}); }

private:
    std::uint32_t number_ = 0;
};

struct Confirm : Command {
    void declare(CLI::App& /*app*/) override {}
    int run(const Context& context) override {
        const auto answer = ask(context.source, {"Confirm"});
        if (!answer) return report_error(answer.error());
        report_changed(true);
        if (context.json) return report_json(*answer);
        const auto whole = json::parse(*answer);
        return print(fmt::format("confirmed: configuration {}\n", json::serialize(whole.at("revision"))) +
                     arrival_text(whole));
    }
};

std::string local_time(status::WallTime time) {
    const std::time_t seconds = time.time_since_epoch() / std::chrono::seconds(1);
    std::tm parts{};
    std::array<char, 32> text{};
    return {text.data(), std::strftime(text.data(), text.size(), "%F %T", ::localtime_r(&seconds, &parts))};
}

int show_revision(const Context& context, std::uint32_t number) {
    const auto answer = ask(context.source, {"ReadRevision", {number}});
    if (!answer) return report_error(answer.error());
    if (context.json) return report_json(*answer);

    const auto revision = json::parse(*answer);
    const auto previous = revision.at("previous").to_number<std::uint32_t>();
    std::string text;
    for (const auto& file : revision.at("files").as_array()) {
        const auto name = file.at("name") == "" ? "lvsd.toml" : text_of(file.at("name"));
        if (file.at("hidden").as_bool()) text += name + " differs; it may hold a secret\n";

        const auto before = memory_file(std::string(file.at("old").as_string()));
        const auto after = memory_file(std::string(file.at("new").as_string()));
        const auto label = [&name](std::uint32_t of) {
            return of == 0 ? "/dev/null" : fmt::format("{} (configuration {})", name, of);
        };
        const auto diff = run_tool(
            "diff", {"-ut", "-F", "^\\[", "--label", label(previous), "--label", label(number),
                     fmt::format("/proc/self/fd/{}", before.get()), fmt::format("/proc/self/fd/{}", after.get())});
        if (!diff.err.empty() || diff.status < 0) return report_failure("diff has failed: " + diff.err);
        text += printable_lines(diff.out);
    }

    if (text.empty())
        text = previous == 0 ? "It is empty.\n" : fmt::format("It has the files of configuration {}.\n", previous);
    return print_paged(text, context.use_pager);
}

struct History : Command {
    std::uint32_t number = 0;

    void declare(CLI::App& app) override {
        app.add_option("NUMBER", number, "show how this one differs from the one before it")
            ->check(CLI::Range(1U, UINT32_MAX).description(""));
        app.footer("The newest is last. lvsctl rollback returns to one.");
    }
    int run(const Context& context) override {
        if (number != 0) return show_revision(context, number);

        const auto overview = fetch_overview(context.source, {});
        if (!overview) return report_error(overview.error());
        if (context.json)
            return report_json(json::serialize(json::parse(status::to_json(*overview)).at("cluster").at("history")));

        const auto view = view_of_terminal();
        Table table({{"NUMBER", true}, {"TIME"}, {"USER"}, {"DIRECTOR"}, {"STATE"}, {"SUMMARY"}});
        for (const auto& each : overview->cluster.history)
            table.add({{std::to_string(each.number), Style::bold},
                       {local_time(each.applied)},
                       {each.user.empty() ? "-" : each.user},
                       {each.director + (each.is_local && !overview->cluster.members().empty() ? " (only)" : "")},
                       revision_cell(each, overview->taken),
                       {each.summary}});
        return print(table.render(view.color, view.width));
    }
};

constexpr std::array kApply{
    CommandRow{"plan", "show what a configuration file would change", "lvsctl plan new.toml", make_command<Plan>},
    CommandRow{"apply", "apply a configuration file on all directors", "lvsctl apply --confirm 2m new.toml",
               make_command<Apply>},
    CommandRow{"reload", "load the configuration file again, only on this director", "lvsctl reload",
               make_command<Reload>},
    CommandRow{"confirm", "end the waiting of `apply --confirm`", "lvsctl confirm", make_command<Confirm>},
    CommandRow{"history", "list the last configurations, or show the changes of one", "lvsctl history 7",
               make_command<History>},
    CommandRow{"rollback", "return to a former configuration", "lvsctl rollback 7", make_command<Rollback>},
};

}  // namespace

void declare_dry_run(CLI::App& app, bool& is_dry_run) {
    app.add_flag("--dry-run", is_dry_run, "only show the plan; exit with 1 if a director would refuse it");
}

int report_dry_run(const Context& context, const std::string& answer) {
    const auto whole = json::parse(answer);
    report_changed(false);
    print_warnings(context, whole);
    const int printed = context.json ? report_json(answer) : print(dry_run_text(whole));

    auto refusals = refusal_lines(whole, "");
    if (refusals.empty()) return printed;
    refusals.pop_back();
    return report_failure(refusals);
}

std::span<const CommandRow> apply_commands() {
    return kApply;
}

}  // namespace lvs::ctl
