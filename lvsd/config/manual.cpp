// SPDX-License-Identifier: GPL-2.0-or-later
//
// The key tables as the manual page lvsd.toml(5). `name` in a description becomes bold. A key that several sections or
// kinds have is described once; the others refer to it.
#include <fmt/core.h>

#include <algorithm>
#include <tuple>

#include "lvsd/base/version.hpp"
#include "lvsd/config/value.hpp"

namespace lvs::config {
namespace {

constexpr std::string_view kTitle = R"(.\" SPDX-License-Identifier: GPL-2.0-or-later
.\" Made from the tables of the parser by lvsd --print-manual; do not edit.
.TH LVSD.TOML 5 "2026-12-31" "lvsd {}" "File formats"
)";

constexpr std::string_view kHead = R"(.SH NAME
lvsd.toml \- configuration of the Linux Virtual Server daemon
.SH SYNOPSIS
.I /etc/lvsd/lvsd.toml
.SH DESCRIPTION
The file is TOML. It is read when
.BR lvsd (8)
starts and when it is told to reload. It is read strictly: an unknown key, a wrong type, a value out of range, or a
name or address used twice is an error, and all errors are reported together, each with its line and column.
.B lvsd \-\-check
does the same without starting anything. While a file has errors, a reload changes nothing.
.PP
Names of virtual routers and services are yours to choose: 1 to 64 letters, digits, dots, underscores and dashes. A
name with a dot stands in quotes. Durations are strings with a unit: ns, us, ms, s, m, h or d, as in "250ms" or
"1m30s". Addresses with ports are written "192.0.2.10:80" and "[2001:db8::10]:80".
.PP
Every local user can learn the values of all keys from lvsd, except of those that are marked as secret below. If the file
has secrets, give it mode 0600. The arguments of a program are in the process list while it runs, and its output is in
the status, so let a program read its passwords from a file.
)";

constexpr std::string_view kNotify = R"(.SH "NOTIFY SCRIPTS"
Programs in
.B notify
of a virtual router or service and in
.B command
of [notify] run without a shell, as the
.B user
of [notify]. Their environment has only these variables:
.TP
.B PATH
/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
.TP
.B LVSD_EVENT
The name of the event: vrrp\-state, service\-state, server\-state, ...
.TP
.B LVSD_SEQUENCE
The number of the event, as in
.B lvsctl events \-f
and in the journal.
.TP
.B LVSD_TIME_US
The time of the event, in microseconds since 1970 UTC.
.TP
.B LVSD_SEVERITY
error, warning, notice, info or debug.
.TP
.BR LVSD_SUBJECT ", " LVSD_OBJECT
The kind of object (daemon, router, service, server, check, table, peer), and its name. A server has the name of its service
and its address.
.TP
.BR LVSD_FROM ", " LVSD_TO
The state before and after the event. Empty if the event has none.
.TP
.BR LVSD_REASON ", " LVSD_MESSAGE
The reason, and a message for people. The reason can contain the response of a server, so quote it in scripts.
.TP
.BR LVSD_PRIORITY ", " LVSD_FAMILY
For a virtual router: the configured priority, and ipv4 or ipv6. LVSD_EFFECTIVE_PRIORITY is the priority with the
weights of its trackers, when its state changes.
.TP
.B LVSD_TRANSITION
Set only when keepalived would call a program: MASTER, BACKUP, FAULT or STOP for a router, and UP or DOWN for the servers
and the quorum of a service that has
.BR notify .
A restart that changes nothing has no transition. The fault of one router counts for its whole sync group.
.TP
.BR LVSD_SERVICE ", " LVSD_SERVER ", ..."
More details of the event.
.PP
A program that was written for keepalived expects the arguments TYPE, NAME, STATE and PRIORITY, and runs as root. Put
.I /usr/libexec/lvsd/keepalived\-notify
in front of it, and set
.B user
of [notify] to "root". It may also need
.BR "script_sandbox = false" .
.PP
Programs for the same object run one after the other, in the order of the events. Programs for different objects run at
the same time. Standard input is empty, and output is discarded. lvsd logs an exit status other than 0. At most 1024
runs wait; lvsd drops any more and logs that. Nothing in lvsd waits for a program.
.SH MAIL
This program for
.B command
of [notify], or for
.BR notify ,
sends one mail for each event:
.PP
.B /usr/libexec/lvsd/mail\-notify
[\-\-server HOST[:PORT]] [\-\-helo NAME] [\-\-from ADDRESS] [\-\-only LIST] ADDRESS...
.TP
.B \-\-server
Sends the mail to this SMTP server, without TLS or a password. Use 127.0.0.1 for a local Postfix or Exim. Without this
option the program runs sendmail. That of msmtp works in the sandbox; those of Postfix, Exim and dma do not.
.TP
.BR \-\-helo ", " \-\-from
The name for HELO, and the sender. The defaults are the host name, and lvsd at the host name.
.TP
.B \-\-only
Selects events. Commas separate the items EVENT, EVENT/NAME and EVENT/SERVICE/ADDRESS:PORT.
.PP
If a mail fails, lvsd logs the event notify\-failed with the reason. It does not send that mail again.
)";

constexpr std::string_view kExample = R"(.SH EXAMPLE
A checked web service with a virtual address. Both directors have this file, and lb\-a is master while it runs.
.PP
.nf
[virtual_router.web]
interface = "eth0"
vrid = 51
preferred = "lb\-a"
addresses = ["192.0.2.10/24"]

[virtual_service.web]
address = "192.0.2.10:80"
servers = ["10.0.0.11:80", "10.0.0.12:80"]
check = { kind = "http", path = "/healthz" }
.fi
.SH FILES
.TP
.I /etc/lvsd/lvsd.toml
The configuration.
.SH SEE ALSO
.BR lvsd (8),
.BR lvsctl (1),
.BR ipvsadm (8)
)";

constexpr std::string_view kSandbox = R"(.SH "LIMITS OF PROGRAMS"
Programs for events and the scripts of checks and trackers run in the sandbox of the systemd unit:
.IP \(bu 2
/etc, /usr and /var are read-only. /tmp and /var/tmp are private to the service. /home and /root are empty.
.IP \(bu
Even root cannot mount file systems, or read the private files of other users.
.IP \(bu
They get no variables of the service, and their background jobs end with them.
.IP \(bu
The setuid and setgid bits have no effect, so sudo does not work, nor does a sendmail that has a queue. See MAIL.
.IP \(bu
Memory cannot be made executable, so programs with a just-in-time compiler (Node.js, Java) do not start.
.PP
.B script_sandbox = false
in [global] lifts all these limits, except for the
.B dns_hook
of [acme]. The programs then run in the unit lvsd\-scripts@.service, still as their configured
user. They get the variables of lvsd.service, /etc/default/keepalived and /etc/sysconfig/keepalived. lvsd never kills a notify
program there, and the next one waits for it at most a second. Background jobs outlive lvsd.
.PP
.B systemctl edit lvsd
changes single limits of the sandbox, and
.B systemctl restart lvsd
applies the change. The folder in this example must exist and belong to the user of the programs:
.PP
.nf
[Service]
ReadWritePaths=/var/log/lvsd\-notify
.fi
)";

// Escapes plain text for roff, and makes `x` bold.
std::string roff(std::string_view text) {
    std::string out;
    bool bold = false;
    for (const char c : text) {
        if (c == '`') {
            bold = !bold;
            out += bold ? "\\fB" : "\\fR";
        } else if (c == '\\') {
            out += "\\e";
        } else if (c == '-') {
            out += "\\-";
        } else {
            out += c;
        }
    }
    if (out.starts_with('.') || out.starts_with('\'')) out.insert(0, "\\&");
    return out;
}

std::string default_of(const KeySpec& key) {
    if (key.required) return "Required.";
    if (!key.otherwise.empty()) return fmt::format("Default: {}.", roff(key.otherwise));
    if (key.fallback.empty()) return "Default: none.";
    const bool bare = key.type == ValueType::boolean || key.type == ValueType::integer;
    const bool list = split_list(key.fallback).size() > 1;
    if (list) return fmt::format("Default: the list {}.", roff(key.fallback));
    return fmt::format("Default: {}.", roff(bare ? std::string(key.fallback) : fmt::format("\"{}\"", key.fallback)));
}

std::string sentence(std::string text) {
    if (!text.empty() && text.front() >= 'a' && text.front() <= 'z')
        text.front() = static_cast<char>(text.front() - 32);
    return text + '.';
}

std::string entry(const KeySpec& key) {
    auto out = fmt::format(".TP\n.B {}\n{}\n.br\n{}\n", roff(key.key), roff(key.doc), roff(sentence(expectation(key))));
    out += default_of(key) + "\n";
    if (key.audience() != Audience::everybody) out += "Secret.\n";
    if (!key.example.empty()) out += fmt::format(".br\nExample: {} = {}\n", roff(key.key), roff(key.example));
    return out;
}

std::string entries(std::span<const KeySpec> keys) {
    std::string out;
    for (const auto& key : keys)
        out += entry(key);
    return out;
}

// "`a`, `b` and `c`"
std::string names_of(std::span<const KeySpec> keys) {
    std::string out;
    for (std::size_t i = 0; i < keys.size(); ++i) {
        if (i != 0) out += i + 1 < keys.size() ? ", " : " and ";
        out += fmt::format("`{}`", keys[i].key);
    }
    return out;
}

std::string title_of(const Section& section) {
    return section.title.empty() ? fmt::format("[{}]", section.name) : std::string(section.title);
}

// The keys of a section that another one describes.
std::string keys_from(const Section& section) {
    const auto base = std::ranges::find(sections(), section.keys_of, &Section::name);
    return roff(fmt::format("The keys are those of {}.", title_of(*base))) + "\n";
}

std::string keys_of_director() {
    std::string out;
    for (const auto& [name, members, is_named] : local_sections())
        out += fmt::format(".IP \\(bu 2\n[director.NAME.{}{}]: {}\n", name, is_named ? ".NAME" : "",
                           roff(names_of(local_keys(*members))));
    return out;
}

std::string keys_in(const Section& section) {
    if (section.name == "director.NAME") return keys_of_director();
    return section.keys_of.empty() ? entries(section.keys) : keys_from(section);
}

bool is_same(const KeySpec& a, const KeySpec& b) {
    const auto facts = [](const KeySpec& key) {
        return std::tie(key.key, key.doc, key.type, key.required, key.fallback, key.otherwise, key.min, key.max,
                        key.step, key.chars);
    };
    return facts(a) == facts(b) && std::ranges::equal(a.choices, b.choices);
}

// The keys of a kind. Keys that an earlier kind has too are only named.
std::string keys_of(std::span<const KindSpec> kinds, std::size_t at) {
    std::string known;
    std::vector<KeySpec> rest(kinds[at].keys.begin(), kinds[at].keys.end());
    for (const auto& earlier : kinds.first(at)) {
        std::vector<KeySpec> shared;
        std::erase_if(rest, [&](const KeySpec& key) {
            const bool there =
                std::ranges::any_of(earlier.keys, [&](const auto& other) { return is_same(key, other); });
            if (there) shared.push_back(key);
            return there;
        });
        if (!shared.empty())
            known += fmt::format(".br\n{}\n", roff(fmt::format("As in {}: {}.", earlier.kind, names_of(shared))));
    }
    return known + entries(rest);
}

// The connections of checks, as the servers see them.
std::string servers_of(std::span<const KindSpec> kinds) {
    std::string out =
        ".SH \"CHECKS AND SERVERS\"\n"
        "A check is a client. Some servers log a warning for a connection that only opens and closes, as a check of "
        "kind "
        "tcp makes it, and some block the address that it comes from. All checks of a server count together, and so do "
        "those of both directors if they have the same address. The observations are from Debian 12 and 13.\n";
    for (const auto& kind : kinds)
        for (const auto& row : kind.servers)
            out += fmt::format(".TP\n.B {}\nA bare connection: {}.{}\n", roff(row.server), roff(row.connect),
                               row.remedy.empty() ? "" : fmt::format("\n.br\n{}", roff(row.remedy)));
    return out;
}

}  // namespace

std::string manual(std::span<const KindSpec> kinds) {
    auto out = fmt::format(kTitle, kVersion);
    out += kHead;
    out += ".SH \"KEYS BEFORE THE FIRST TABLE\"\n" + entries(top_keys());
    for (const auto& section : sections())
        out += fmt::format(".SH \"{}\"\n{}\n{}", roff(title_of(section)), roff(section.doc), keys_in(section));
    out += ".SH \"KINDS OF CHECKS\"\n";
    for (std::size_t i = 0; i < kinds.size(); ++i)
        out += fmt::format(".SS {}\n{}\n{}", roff(kinds[i].kind), roff(kinds[i].doc), keys_of(kinds, i));
    out += servers_of(kinds);
    return out.append(kNotify).append(kSandbox).append(kExample);
}

}  // namespace lvs::config
