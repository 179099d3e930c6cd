// SPDX-License-Identifier: GPL-2.0-or-later
//
// `email-alert` and the section `mailers`.
#include "lvsd/tools/import/mail.hpp"

#include <fmt/core.h>

#include <algorithm>

#include "lvsd/tools/import/haproxy/haproxy.hpp"

namespace lvs::import_from::haproxy {
namespace {

// HAProxy sends each mail to all mailers of the section. The lines of further ones stay in the account.
std::string mailer_in(std::span<const Statement> lines, const Scope& scope) {
    const auto first = std::ranges::find(lines, "mailer", &Statement::keyword);
    if (first == lines.end()) return {};

    take_from(lines.front(), 0);
    for (const auto& line : lines)
        if (line.keyword() == "timeout") scope.drop(line, false, "`timeout` of [notify] limits the time for a mail");

    first->take(0);
    first->take(1);
    auto address = mail_word(*first, 2, scope);
    if (std::ranges::count(address, ':') > 1 && !address.starts_with('['))
        address = '[' + address.insert(address.rfind(':'), "]");
    return address;
}

std::optional<Mail> mail_of(const Proxy& backend, const File& file) {
    const auto word = [&](const std::string& key) {
        const auto found = backend.email_alert.find(key);
        return found == backend.email_alert.end() ? "" : mail_word(*found->second, 2, file.scope);
    };
    const auto mailers = file.mailers.find(word("mailers"));
    if (mailers == file.mailers.end() || word("from").empty() || word("to").empty()) return std::nullopt;
    const auto server = mailer_in(mailers->second, file.scope);
    if (server.empty()) return std::nullopt;
    return Mail{backend.email_alert.at("to")->place, server, word("myhostname"), word("from"), {word("to")}};
}

}  // namespace

void import_mail(const File& file, std::span<const model::VirtualService> services) {
    std::vector<const Proxy*> silent;
    bool sends = false;
    for (const auto& backend : file.proxies) {
        if (backend.is_disabled || std::ranges::none_of(backend.servers, &Server::is_checked)) continue;
        auto mail = mail_of(backend, file);
        if (!mail) {
            silent.push_back(&backend);
            continue;
        }

        if (sends) {
            mail->only = file.draft.mails.back().only;
        } else {
            for (const auto& service : services)
                mail->only.insert("server-state/" + service.name);
        }
        sends = true;
        file.draft.mails.push_back(*std::move(mail));
    }

    const Scope scope(file.draft, {"notify", "command"});
    if (sends) scope.note({}, "lvsd reports every change of a server's state, whatever `email-alert level` says");
    for (const auto* backend : silent)
        if (sends)
            scope.warn(backend->head->place, fmt::format("lvsd also sends mail about `{}`", backend->name));
        else if (!backend->email_alert.empty())
            file.scope.note(backend->head->place, "HAProxy ignores `email-alert` without mailers, from and to");

    for (const auto& [name, lines] : file.mailers)
        if (!lines.front().is_taken(0))
            for (const auto& line : lines)
                file.scope.drop(line, false, fmt::format("no checked server uses the mailers `{}`", name));
}

}  // namespace lvs::import_from::haproxy
