// SPDX-License-Identifier: GPL-2.0-or-later
//
// `lvsctl clients`, `block` and `unblock`.
#include <fmt/format.h>

#include "lvsd/status/problems.hpp"
#include "lvsd/tools/ctl/cells.hpp"
#include "lvsd/tools/ctl/change.hpp"

namespace lvs::ctl {
namespace {

std::string span_in(const boost::json::value& microseconds) {
    return short_span(std::chrono::microseconds(microseconds.to_number<std::int64_t>()));
}

Table table_of_clients(const boost::json::array& clients) {
    Table table({{"CLIENT"},
                 {"SERVICE"},
                 {"OPEN", true},
                 {"CONNS", true},
                 {"REQUESTS", true},
                 {"BYTES", true},
                 {"LIMITED", true},
                 {"DENIED", true}},
                {"DENIED", "BYTES"});

    for (const auto& client : clients) {
        const auto service = text_of(client.at("service"));
        std::vector<Cell> row{Cell{text_of(client.at("client"))}, Cell{service.empty() ? "-" : service}};
        for (const auto* name : {"open", "connections", "requests", "bytes", "limited", "denied"})
            row.push_back(number_cell(client.at(name).to_number<std::uint64_t>()));
        table.add(std::move(row));
    }
    return table;
}

Table table_of_blocks(const boost::json::array& blocks) {
    Table table({{"CLIENT"}, {"LEFT", true}, {"USER"}, {"ON"}, {"REASON"}});
    for (const auto& block : blocks) {
        const auto& left = block.at("left_us");
        table.add({{text_of(block.at("client"))},
                   {left.is_null() ? "no end" : span_in(left)},
                   {text_of(block.at("user"))},
                   {text_of(block.at("director"))},
                   {text_of(block.at("reason"))}});
    }
    return table;
}

// The directors whose clients the answer has.
std::vector<std::string> directors_in(const boost::json::value& answer) {
    return boost::json::value_to<std::vector<std::string>>(answer.at("directors"));
}

std::string render_clients(const boost::json::value& answer, const View& view) {
    const auto section = [&view](const std::string& title, const Table& table) {
        return paint(title, Style::bold, view.color) + '\n' + table.render(view.color, view.width);
    };
    const auto where =
        fmt::format("of {} in the last {}", printable(fmt::format("{}", fmt::join(directors_in(answer), ", "))),
                    span_in(answer.at("span_us")));

    const auto& heaviest = answer.at("heaviest").as_array();
    auto text = heaviest.empty() ? fmt::format("No clients {}.\n", where)
                                 : section("The heaviest clients " + where, table_of_clients(heaviest));
    if (!answer.at("complete").as_bool())
        text +=
            fmt::format("The counts of IPVS are too low: the kernel has listed only {} of its connections in time.\n",
                        serialize(answer.at("ipvs_entries")));

    if (const auto& limited = answer.at("limited").as_array(); !limited.empty())
        text += '\n' + section("Limited by rate_limit or max_client_connections", table_of_clients(limited));
    if (const auto& blocked = answer.at("blocked").as_array(); !blocked.empty())
        text += '\n' + section("Blocked", table_of_blocks(blocked));
    return text;
}

// Names the directors that get clients, and are not among the `counted` ones.
std::string clients_elsewhere(const Context& context, const std::vector<std::string>& counted) {
    const auto overview = fetch_overview(context.source, {});
    if (!overview) return {};
    std::string out;
    for (const auto& peer : overview->cluster.peers())
        if (peer.state == status::PeerState::present && peer.has_clients() &&
            !std::ranges::contains(counted, peer.name))
            out += fmt::format("{0} {1}, and counts its own clients: lvsctl --host {0} clients\n", printable(peer.name),
                               peer.masters != 0 ? "is master" : "announces addresses");
    return out;
}

class ListClients : public Command {
public:
    void declare(CLI::App& app) override {
        app.add_option("SERVICE", service_, "only the clients of this service");
        app.add_option("--sort", order_, "default: load, the highest of open, connections and requests")
            ->check(CLI::IsMember({"load", "open", "connections", "requests", "bytes"}));
        app.add_option("--count", count_, "so many clients; default: 10")->check(CLI::Range(1, 1000));
        app.footer("OPEN counts the connections of this moment, and CONNS the recent ones. IPVS knows only these two.");
    }
    int run(const Context& context) override {
        const auto answer =
            ask(context.source, {"ListClients", {service_, CallOptions{{"sort", order_}, {"count", count_}}}, kLong});
        if (!answer) return report_error(answer.error());
        if (context.json) return report_json(*answer);

        const auto lists = boost::json::parse(*answer);
        const auto text = clients_elsewhere(context, directors_in(lists)) + render_clients(lists, view_of_terminal());
        return print_paged(text, context.use_pager);
    }

private:
    std::string service_, order_ = "load";
    std::uint32_t count_ = 10;
};

class ClientCommand : public Command {
protected:
    void declare_client(CLI::App& app) {
        app.add_option("ADDRESS", client_, "an address, or a network such as 203.0.113.0/24")->required();
        declare_dry_run(app, is_dry_run_);
    }

    [[nodiscard]] bool is_dry_run() const { return is_dry_run_; }
    // `done` and `unchanged` follow the client's address.
    int change(const Context& context, const char* method, CallOptions options, const std::string& done,
               const std::string& unchanged) const {
        options["dry_run"] = is_dry_run_;
        const auto text = ask(context.source, {method, {client_, std::move(options)}, kLong});
        if (!text) return report_error(text.error());
        if (is_dry_run_) return report_dry_run(context, *text);

        const auto answer = boost::json::parse(*text);
        const bool has_changed = answer.at("changes").as_bool();
        report_changed(has_changed);
        if (context.json) return report_json(*text);

        warn_of_other_directors(context);
        auto lines = fmt::format("{} {}\n", text_of(answer.at("client")), has_changed ? done : unchanged);
        for (const auto& other : answer.at("overlapping").as_array())
            lines += text_of(other) + " stays blocked\n";
        return print(lines + arrival_text(answer));
    }

private:
    std::string client_;
    bool is_dry_run_ = false;
};

// lvsd keeps a block that nftables refuses, and has an alert until that is mended.
int report_failed_block(const Context& context) {
    const auto overview = fetch_overview(context.source, {});
    if (!overview) return report_error(overview.error());
    const auto failure = status::alert_of({status::Cause::block}, overview->cluster);
    for (const auto& alert : overview->own_alerts())
        if (alert.summary == failure.summary) return report_failure(alert.summary + ": " + alert.detail);
    return kDone;
}

class BlockClient : public ClientCommand {
public:
    void declare(CLI::App& app) override {
        declare_client(app);
        app.add_option("--for", expires_, "end the block after this time; default: never")
            ->check(is_duration())
            ->check(is_not_zero());
        app.add_option("--reason", reason_, "reason for other operators; lvsctl clients shows it")->type_name("TEXT");
        app.add_flag("--force", force_, "also a very wide network, or one with a server or a trusted proxy");
        app.footer("The open connections of the client stop, too. The block survives reloads, restarts and reboots.");
    }
    int run(const Context& context) override {
        const int status = change(
            context, "BlockClient", {{"expires_us", microseconds(expires_)}, {"reason", reason_}, {"force", force_}},
            expires_.empty() ? "is blocked until lvsctl unblock" : "is blocked for " + expires_, "was blocked already");
        return status == kDone && !is_dry_run() ? report_failed_block(context) : status;
    }

private:
    std::string expires_, reason_;
    bool force_ = false;
};

class UnblockClient : public ClientCommand {
public:
    void declare(CLI::App& app) override { declare_client(app); }
    int run(const Context& context) override {
        return change(context, "UnblockClient", {}, "is unblocked", "was not blocked");
    }
};

constexpr std::array kClients{
    CommandRow{"clients", "list the heaviest, the limited and the blocked clients",
               "lvsctl clients web --sort requests", make_command<ListClients>},
    CommandRow{"block", "keep a client from all services, on all directors",
               "lvsctl block 203.0.113.0/24 --for 1h --reason scraper", make_command<BlockClient>},
    CommandRow{"unblock", "end a block", "lvsctl unblock 203.0.113.0/24", make_command<UnblockClient>}};

}  // namespace

void warn_if_blocked(const Context& context, const IpAddress& client) {
    const auto text = ask(context.source, {"ListClients", {std::string(), CallOptions{{"count", 0U}}}});
    if (!text) return;
    const auto answer = boost::json::parse(*text);
    for (const auto& block : answer.at("blocked").as_array()) {
        const auto name = text_of(block.at("client"));
        if (const auto network = parse_prefix(name); network && contains(*network, client))
            fmt::print(stderr, "lvsctl: this client reaches no service until lvsctl unblock {}\n", name);
    }
}

std::span<const CommandRow> client_commands() {
    return kClients;
}

}  // namespace lvs::ctl
