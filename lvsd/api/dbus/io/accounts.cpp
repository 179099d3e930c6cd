// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/api/dbus/io/accounts.hpp"

#include <fmt/core.h>
#include <grp.h>
#include <pwd.h>
#include <sys/socket.h>

#include <algorithm>
#include <utility>

#include "lvsd/api/dbus/command.hpp"

namespace lvs::dbus {
namespace {

constexpr std::size_t kEntryMax = 256U << 10U;  // bytes; a group's entry lists all its members

std::optional<gid_t> find_our_group() {
    std::vector<char> room(kEntryMax);
    group entry{};
    group* found = nullptr;
    if (::getgrnam_r(kGroup, &entry, room.data(), room.size(), &found) != 0 || found == nullptr) return std::nullopt;
    return entry.gr_gid;
}

// This blocks.
Account with_names(Account account) {
    std::vector<char> room(kEntryMax);
    passwd user{};
    passwd* found_user = nullptr;
    if (::getpwuid_r(account.credentials.user, &user, room.data(), room.size(), &found_user) == 0 &&
        found_user != nullptr) {
        account.name = user.pw_name;
        if (!account.name.starts_with('@')) account.names.push_back(account.name);
    }

    for (const auto id : account.credentials.groups) {
        group entry{};
        group* found = nullptr;
        if (::getgrgid_r(id, &entry, room.data(), room.size(), &found) == 0 && found != nullptr)
            account.names.push_back(fmt::format("@{}", entry.gr_name));
    }
    return account;
}

// Returns as sd-bus does.
int read_group_ids(sd_bus_message* answer, std::vector<gid_t>& out) {
    const void* ids = nullptr;
    std::size_t bytes = 0;
    int r = sd_bus_message_enter_container(answer, 'v', "au");
    if (r >= 0) r = sd_bus_message_read_array(answer, 'u', &ids, &bytes);
    if (r < 0) return r;
    out.assign_range(std::span(static_cast<const gid_t*>(ids), bytes / sizeof(gid_t)));
    return sd_bus_message_exit_container(answer);
}

// D-Bus Specification, "org.freedesktop.DBus.GetConnectionCredentials".
std::optional<Credentials> read_credentials(sd_bus_message* answer) {
    Credentials client{.user = kNoUser};
    int r = sd_bus_message_enter_container(answer, 'a', "{sv}");
    while (r >= 0 && sd_bus_message_enter_container(answer, 'e', "sv") > 0) {
        const char* key = "";
        if (sd_bus_message_read(answer, "s", &key) < 0) return std::nullopt;
        if (std::string_view(key) == "UnixUserID")
            r = sd_bus_message_read(answer, "v", "u", &client.user);
        else if (std::string_view(key) == "UnixGroupIDs")
            r = read_group_ids(answer, client.groups);
        else
            r = sd_bus_message_skip(answer, "v");
        if (r >= 0) r = sd_bus_message_exit_container(answer);
    }

    if (r < 0 || client.user == kNoUser) return std::nullopt;
    return client;
}

}  // namespace

Accounts::Accounts(asio::io_context& loop) : loop_(loop), group_(find_our_group()) {}

bool Accounts::has_our_group(const Credentials& client) const {
    return group_ && std::ranges::count(client.groups, *group_) != 0;
}

std::optional<Credentials> Accounts::credentials_of(int socket) const {
    constexpr std::size_t kGroupsMax = 1024;
    ucred peer{};
    socklen_t length = sizeof(peer);
    if (::getsockopt(socket, SOL_SOCKET, SO_PEERCRED, &peer, &length) != 0) return std::nullopt;

    Credentials client{peer.pid, peer.uid, std::vector<gid_t>(kGroupsMax)};
    length = kGroupsMax * sizeof(gid_t);
    if (::getsockopt(socket, SOL_SOCKET, SO_PEERGROUPS, client.groups.data(), &length) != 0) length = 0;
    client.groups.resize(length / sizeof(gid_t));
    client.groups.push_back(peer.gid);
    client.is_in_group = has_our_group(client);
    return client;
}

void Accounts::find_names(const Credentials& client, const Done& done) {
    const Account nameless{client, client.user == 0 ? "root" : fmt::format("uid {}", client.user)};
    const auto place = search_places_.take(client);
    if (client.user == 0 || !place) {
        done(nameless);
        return;
    }

    searches_.push_back(std::make_shared<Search>(Search{Timer(loop_), done, place}));
    const std::weak_ptr<Search> weak = searches_.back();
    const auto finish = [weak](const Account& account) {
        if (const auto search = weak.lock(); search && search->done) std::exchange(search->done, nullptr)(account);
    };

    searches_.back()->timer.start(kNameTimeout, [finish, nameless] { finish(nameless); });
    worker_.run([nameless] { return with_names(nameless); },
                [this, finish, weak](const Account& account) {
                    finish(account);
                    searches_.remove(weak.lock());
                });
}

// The user is not known yet, so a limit for all senders would hit root, too. The bus bounds their number: it answers at
// once, so only the calls that are in its queue now can arrive before the answer.
void Accounts::find_sender(sd_bus_message* call, const OnSender& done) {
    const char* sender = sd_bus_message_get_sender(call);
    if (sender == nullptr) {
        done(std::nullopt);
        return;
    }

    auto& question = questions_.try_emplace(sender, Question{this, sender}).first->second;
    if (question.calls.size() >= kWaitingMax) {
        done(std::nullopt);
        return;
    }
    question.calls.push_back(done);
    if (question.slot) return;

    sd_bus_slot* slot = nullptr;
    const int r = sd_bus_call_method_async(sd_bus_message_get_bus(call), &slot, "org.freedesktop.DBus",
                                           "/org/freedesktop/DBus", "org.freedesktop.DBus", "GetConnectionCredentials",
                                           on_credentials, &question, "s", sender);
    question.slot.reset(slot);
    if (r >= 0) return;

    questions_.erase(sender);
    done(std::nullopt);
}

int Accounts::on_credentials(sd_bus_message* answer, void* userdata, sd_bus_error* /*error*/) {
    const auto question = std::move(*static_cast<Question*>(userdata));
    auto& self = *question.owner;
    self.questions_.erase(question.sender);

    const char* sender = sd_bus_message_get_sender(answer);
    const bool is_from_bus = sender != nullptr && std::string_view(sender) == "org.freedesktop.DBus";
    auto client = is_from_bus ? read_credentials(answer) : std::nullopt;
    if (client) client->is_in_group = self.has_our_group(*client);
    for (const auto& done : question.calls)
        done(client);
    return 1;
}

}  // namespace lvs::dbus
