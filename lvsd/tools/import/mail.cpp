// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/tools/import/mail.hpp"

#include <fmt/core.h>
#include <fmt/format.h>

#include <algorithm>
#include <tuple>

namespace lvs::import_from {
namespace {

// Replaces the items for single objects with the event, if all objects have one.
template <class Objects>
void join_items(std::set<std::string>& items, const std::string& event, const Objects& objects) {
    const auto has_item = [&](const auto& object) { return items.contains(event + '/' + object.name); };
    if (objects.empty() || !std::ranges::all_of(objects, has_item)) return;
    std::erase_if(items, [&](const std::string& item) { return item.starts_with(event + '/'); });
    items.insert(event);
}

// The events of [notify] also run the programs of routers and services, so they can be more than the items.
void add_events(const std::set<std::string>& items, model::Notify& notify) {
    if (notify.events == model::Notify().events) notify.events.clear();
    for (const auto& item : items)
        if (auto event = item.substr(0, item.find('/')); std::ranges::count(notify.events, event) == 0)
            notify.events.push_back(std::move(event));
}

}  // namespace

std::string mail_word(const Statement& statement, std::size_t at, const Scope& scope) {
    const auto& word = statement.peek(at);
    const auto is_plain = [](char c) { return c > ' ' && c <= '~' && c != '<' && c != '>' && c != ','; };
    if (!word.empty() && !word.starts_with('-') && std::ranges::all_of(word, is_plain)) return statement.take(at);
    scope.leave_out(statement, "mail-notify needs a plain address");
    return {};
}

void settle_mail(Draft& draft) {
    std::erase_if(draft.mails, [](const Mail& mail) { return mail.only.empty(); });
    if (draft.mails.empty()) return;

    const auto& mail = draft.mails.front();
    const Scope scope(draft, {"notify", "command"});
    std::set<std::string> items;
    for (const auto& each : draft.mails) {
        items.insert(each.only.begin(), each.only.end());
        if (std::tie(each.server, each.from, each.to) != std::tie(mail.server, mail.from, mail.to))
            scope.warn(each.place, "these mails get the server, the sender and the recipients of the others");
    }
    join_items(items, "vrrp-state", draft.config.routers);
    join_items(items, "service-quorum", draft.config.services);
    join_items(items, "server-state", draft.config.services);

    auto& notify = draft.config.notify;
    add_events(items, notify);
    notify.timeout = std::max<Duration>(notify.timeout, std::chrono::seconds(30));

    auto& command = notify.command;
    command = {"/usr/libexec/lvsd/mail-notify", "--server", mail.server};
    if (!mail.helo.empty()) command.insert(command.end(), {"--helo", mail.helo});
    if (!mail.from.empty()) command.insert(command.end(), {"--from", mail.from});
    if (items != std::set(notify.events.begin(), notify.events.end()))
        command.insert(command.end(), {"--only", fmt::format("{}", fmt::join(items, ","))});
    command.insert(command.end(), mail.to.begin(), mail.to.end());
    scope.note(mail.place,
               "the mails go to the same SMTP server, with another subject and text. Without --server they go through "
               "sendmail; in the sandbox that of msmtp works, but not those of Postfix, Exim and dma. For mail "
               "about outages, add the event `alert`. See mail.md");
}

}  // namespace lvs::import_from
