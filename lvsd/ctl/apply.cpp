// SPDX-License-Identifier: GPL-2.0-or-later
//
// The commands plan, apply, reload, confirm, history and rollback.
#include <fmt/core.h>

#include <cstdlib>
#include <ctime>
#include <filesystem>

#include "lvsd/ctl/cells.hpp"
#include "lvsd/ctl/change.hpp"

namespace lvs::ctl {
namespace {

namespace json = boost::json;

// lvsd reads the file and has another working directory, so it needs an absolute path.
std::string absolute(const std::string& path) {
    return path.empty() ? path : std::filesystem::absolute(path).lexically_normal().string();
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

std::string applied_text(const json::value& answer) {
    const auto* found = answer.as_object().if_contains("directors");
    const auto directors = found != nullptr ? found->as_array() : json::array();
    const bool is_new = found != nullptr && answer.at("revision") != 0;
    auto out = answer.at("changes").as_bool()   ? readable(answer)
               : is_new && directors.size() > 1 ? "Nothing changed on this director.\n"
                                                : "Nothing changed.\n";
    for (const auto& each : directors) {
        const auto name = text_of(each.at("name"));
        const auto result = each.at("result") == "absent" ? "cannot be reached, and catches up when it returns"
                            : each.at("result") == "unwritten"
                                ? "applied, but its files are not written yet; see lvsctl status there"
                            : is_new || each.at("changes") == true ? "applied"
                                                                   : "has it already";
        if (directors.size() > 1 || each.at("result") != "applied") out += fmt::format("{}: {}\n", name, result);
        for (const auto& note : each.at("notes").as_array())
            out += fmt::format("{}: {}\n", name, text_of(note));
    }
    if (found == nullptr || answer.at("confirm_within_us") == 0) return out;
    const Duration span = std::chrono::microseconds(answer.at("confirm_within_us").to_number<std::int64_t>());
    return out + fmt::format("lvsd goes back in {}, unless you run: lvsctl confirm\n", to_string(span));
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

class Plan : public Command {
public:
    void declare(CLI::App& app) override {
        app.add_option("FILE", file_, "configuration file; default: the file lvsd was started with");
        app.footer("This changes nothing. Exit status: 0 nothing would change, 2 something would change, 1 error.");
    }
    int run(const Context& context) override {
        const auto answer = ask_patiently(context.source, {"Plan", {absolute(file_)}}, "the plan");
        if (!answer) return report_error(answer.error());
        const auto plan = json::parse(*answer);
        print_warnings(context, plan);
        const int printed = context.json ? report_json(*answer) : print_paged(readable(plan), context.use_pager);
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
        auto* local = app.add_flag("--local", is_local_, "only on this director");
        app.add_flag("--partial", is_partial_, "go on without members that cannot be reached; they catch up later")
            ->excludes(local);
        app.add_option("--confirm", confirm_, "go back after this time, unless lvsctl confirm follows")
            ->check(is_duration())
            ->check(is_not_zero());
    }
    [[nodiscard]] Result<std::string> roll_out(const Context& context, MethodCall call,
                                               CallOptions options = {}) const {
        const char* user = std::getenv("SUDO_USER");
        options["scope"] = std::string(is_local_ ? "local" : is_partial_ ? "partial" : "cluster");
        options["confirm_us"] = microseconds(confirm_);
        options["user"] = state::to_utf8(user != nullptr ? user : "");
        call.arguments.emplace_back(std::move(options));
        return ask_patiently(context.source, std::move(call), "the plans and the new checks");
    }
    static int report(const Context& context, const Result<std::string>& answer) {
        if (!answer) return report_error(answer.error());
        const auto whole = json::parse(*answer);
        report_changed(has_applied_something(whole));
        print_warnings(context, whole);
        return context.json ? report_json(*answer) : print(applied_text(whole));
    }
    [[nodiscard]] bool is_local() const { return is_local_; }

private:
    bool is_local_ = false, is_partial_ = false;
    std::string confirm_;
};

class Apply : public RolloutCommand {
public:
    void declare(CLI::App& app) override {
        app.add_option("FILE", file_, "configuration file; default: the file lvsd was started with");
        app.add_flag("--force", force_,
                     "apply it even if it removes many servers, or the last server or certificate of a service, or "
                     "replaces a file that was edited on another director, or a member could not balance traffic");
        declare_rollout(app);
        app.footer(
            "Every member of the cluster plans it, and nothing changes unless all accept. The backups apply it first. "
            "Then lvsd writes the files on all directors. Without other members, or with --local, it writes no file "
            "unless --confirm is given, and the next reload applies the file lvsd was started with.");
    }
    int run(const Context& context) override {
        const auto answer = roll_out(context, {"Apply", {absolute(file_)}}, {{"force", force_}});
        const int status = report(context, answer);
        if (status == kDone && !is_local()) warn_of_other_directors(context);
        return status;
    }

private:
    std::string file_;
    bool force_ = false;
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
            "This is an apply --force of the former files, and it writes them. Between two configurations that were "
            "only this director's, it stays on this director.");
    }
    int run(const Context& context) override { return report(context, roll_out(context, {"Rollback", {number_}})); }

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

std::string local_time(state::WallTime time) {
    const std::time_t seconds = time.time_since_epoch() / std::chrono::seconds(1);
    std::tm parts{};
    std::array<char, 32> text{};
    return {text.data(), std::strftime(text.data(), text.size(), "%F %T", ::localtime_r(&seconds, &parts))};
}

struct History : Command {
    void declare(CLI::App& app) override { app.footer("The newest is last. lvsctl rollback returns to one."); }
    int run(const Context& context) override {
        const auto overview = fetch_overview(context.source, {});
        if (!overview) return report_error(overview.error());
        if (context.json)
            return report_json(json::serialize(json::parse(state::to_json(*overview)).at("cluster").at("history")));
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
    CommandRow{"plan", "show what a configuration file would change", make_command<Plan>},
    CommandRow{"apply", "apply a configuration file on all directors", make_command<Apply>},
    CommandRow{"reload", "load the configuration file again, only on this director", make_command<Reload>},
    CommandRow{"confirm", "end the waiting of `apply --confirm`", make_command<Confirm>},
    CommandRow{"history", "list the last configurations", make_command<History>},
    CommandRow{"rollback", "return to a former configuration", make_command<Rollback>},
};

}  // namespace

std::span<const CommandRow> apply_commands() {
    return kApply;
}

}  // namespace lvs::ctl
