// SPDX-License-Identifier: GPL-2.0-or-later
//
// The commands that list and change the members of the cluster.
#include <fmt/core.h>
#include <unistd.h>

#include <iostream>

#include "lvsd/tools/ctl/cells.hpp"
#include "lvsd/tools/ctl/change.hpp"

namespace lvs::ctl {
namespace {

namespace json = boost::json;

// The report of a member on the cluster link. Empty: there is none.
std::string report_of(const status::Cluster& cluster, const status::Member& member) {
    for (const auto& each : cluster.directors)
        if (each.member == member) return each.summary;
    return {};
}

// Each success makes a token or a key, or uses a token up. A join or a removal can also fail after its first step.
Result<std::string> change_cluster(const Context& context, const MethodCall& call, std::string_view waits_for) {
    const auto before = state_for_json(context);
    auto answer = ask_patiently(context.source, call, waits_for);
    const auto after = answer ? std::nullopt : state_for_json(context);
    report_changed(answer || (before && after && before->cluster.members().size() != after->cluster.members().size()));
    return answer;
}

std::string witness_text(const status::Witness& witness) {
    if (!witness.configured) return {};
    const std::string out = witness.reachable ? "The witness answers." : "The witness does not answer.";
    if (witness.forced) return out + " This director serves because an operator has forced it.\n";
    if (witness.lease && witness.promise) return out + " This director has the lease, and the promise of the others.\n";
    if (witness.lease) return out + " This director serves by the lease alone.\n";
    if (witness.promise) return out + " This director serves by the promise of the others alone.\n";
    return out + "\n";
}

struct ListMembers : Command {
    void declare(CLI::App& /*app*/) override {}
    int run(const Context& context) override {
        const auto overview = fetch_overview(context.source, {});
        if (!overview) return report_error(overview.error());

        const auto& cluster = overview->cluster;
        if (context.json) {
            const auto members = json::parse(status::to_json(cluster.members()));
            return report_json(json::serialize(
                json::object{{"name", cluster.name}, {"replicates", cluster.replicates}, {"members", members}}));
        }
        if (!cluster.replicates)
            return print(
                printable(cluster.name) +
                " is in no cluster; enter one with lvsctl cluster join, or make a new one with lvsctl cluster init\n");

        const auto view = view_of_terminal();
        Table table({{"MEMBER"}, {"ADDRESS"}, {"LINK"}, {"REASON"}});
        table.add(
            {{cluster.name, Style::bold}, {"-", Style::dim}, {"this director"}, {role_text(*overview), Style::dim}});
        for (const auto& member : cluster.members()) {
            table.add({{member.name, Style::bold},
                       {to_string(member.address)},
                       member.is_connected ? Cell{"connected", Style::good} : Cell{"unreachable", Style::bad},
                       {member.is_connected ? report_of(cluster, member) : member.reason, Style::dim}});
        }
        return print(table.render(view.color, view.width) + witness_text(cluster.witness));
    }
};

class Init : public Command {
public:
    void declare(CLI::App& app) override {
        app.add_option("--address", address_, "the address of this director that the new one can reach")
            ->type_name("ADDRESS");
        app.footer("It makes the cluster's key unless there is one. Run it again for each further director.");
    }
    int run(const Context& context) override {
        const auto answer = change_cluster(context, {"ClusterInit", {address_}}, "the disk");
        if (!answer) return report_error(answer.error());
        if (context.json) return report_json(*answer);

        const auto whole = json::parse(*answer);
        const Duration life = std::chrono::microseconds(whole.at("expires_us").to_number<std::int64_t>());
        const auto address = text_of(whole.at("address"));
        fmt::print(stderr,
                   "Run this on the other director within {}:\n"
                   "lvsctl cluster join {}\n"
                   "It asks for this token, which works once and gives that director the key:\n",
                   to_string(life), address.starts_with('[') ? "'" + address + "'" : address);
        return print(text_of(whole.at("token")) + '\n');
    }

private:
    std::string address_;
};

class JoinCluster : public Command {
public:
    void declare(CLI::App& app) override {
        // A second word is probably the token. The error of CLI11 would repeat it, and name no cure.
        app.add_option("ADDRESS", words_, "of the director on which lvsctl cluster init has run")
            ->required()
            ->expected(1)
            ->allow_extra_args()
            ->take_all();
        app.add_flag("--force", force_,
                     "join even if this director loses addresses, history, overrides or private keys");
        app.footer(
            "It reads the token from standard input.\n"
            "The cluster's configuration replaces that of this director. lvsd keeps a copy of the former files.");
    }
    int run(const Context& context) override {
        if (words_.size() != 1)
            return report_failure(
                "expected only ADDRESS; the token goes to standard input, because every user can read "
                "arguments. If you gave a token here, end it on the other director: lvsctl cluster rekey",
                kUsage);

        if (::isatty(STDIN_FILENO) != 0)
            fmt::print(stderr, "The token from lvsctl cluster init on {}: ", printable(words_[0]));
        std::string token;
        if (!(std::cin >> token))
            return report_failure(
                "expected a token on standard input; lvsctl cluster init on the other director prints one", kUsage);

        const auto answer = change_cluster(context, {"ClusterJoin", {words_[0], token, CallOptions{{"force", force_}}}},
                                           "the other director");
        if (!answer) return report_error(answer.error());
        if (context.json) return report_json(*answer);

        const auto whole = json::parse(*answer);
        std::string members, notes;
        for (const auto& member : whole.at("members").as_array())
            members += (members.empty() ? "" : ", ") + text_of(member);
        for (const auto& note : whole.at("notes").as_array())
            notes += text_of(note) + '\n';
        return print(fmt::format("joined {}; configuration {} is in force\n{}", members,
                                 json::serialize(whole.at("revision")), notes));
    }

private:
    std::vector<std::string> words_;
    bool force_ = false;
};

class RemoveMember : public Command {
public:
    void declare(CLI::App& app) override {
        app.add_option("MEMBER", member_, "its name or its address")->required();
        app.footer(
            "The others get a new key. Stop lvsd on the removed director: VRRP has no key, so it could still become "
            "master.");
    }
    int run(const Context& context) override {
        const auto answer = change_cluster(context, {"ClusterRemove", {member_}}, "the other members");
        if (!answer) return report_error(answer.error());
        if (context.json) return report_json(*answer);
        return print(printable(member_) +
                     " is removed, and the cluster has a new key. Stop lvsd there, if it still runs.\n");
    }

private:
    std::string member_;
};

struct Rekey : Command {
    void declare(CLI::App& app) override {
        app.footer("All members must be reachable. No connection of a client ends.");
    }
    int run(const Context& context) override {
        const auto answer = change_cluster(context, {"ClusterRekey"}, "the other members");
        if (!answer) return report_error(answer.error());
        return context.json ? report_json(*answer) : print("The cluster has a new key.\n");
    }
};

class Takeover : public Command {
public:
    void declare(CLI::App& app) override {
        app.add_flag("--force", force_, "the other directors are switched off");
        app.footer("If another director still serves, there will be two masters.");
    }
    int run(const Context& context) override {
        const auto answer = change_cluster(context, {"Takeover", {CallOptions{{"force", force_}}}}, "lvsd");
        if (!answer) return report_error(answer.error());
        if (context.json) return report_json(*answer);
        return print(
            "This director takes over. The witness counts again as soon as it or the other directors are back.\n");
    }

private:
    bool force_ = false;
};

constexpr std::array kCluster{
    CommandRow{"takeover", "serve although the master and the witness are both gone", "lvsctl takeover --force",
               make_command<Takeover>},
    CommandRow{"cluster", "list the members of the cluster, or change them", "lvsctl cluster",
               make_command<ListMembers>},
    CommandRow{"cluster init", "make a cluster, and print the token with which a director joins it",
               "lvsctl cluster init --address 192.0.2.2", make_command<Init>},
    CommandRow{"cluster join", "get the key, the configuration, the certificates and the overrides of a cluster",
               "lvsctl cluster join 192.0.2.2", make_command<JoinCluster>},
    CommandRow{"cluster remove", "remove a member, and change the key", "lvsctl cluster remove lb2",
               make_command<RemoveMember>},
    CommandRow{"cluster rekey", "change the key on all members", "lvsctl cluster rekey", make_command<Rekey>},
};

}  // namespace

std::span<const CommandRow> cluster_commands() {
    return kCluster;
}

}  // namespace lvs::ctl
