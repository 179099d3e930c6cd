// SPDX-License-Identifier: GPL-2.0-or-later
//
// lvsd-provider: reads the lists of servers that lvsd asks for (wire.hpp), without privileges.
//
//   lvsd-provider --parent PID --user NAME
#include "lvsd/base/io/daemon_link.hpp"
#include "lvsd/base/io/sandbox.hpp"
#include "lvsd/providers/io/source.hpp"
#include "lvsd/providers/names.hpp"
#include "lvsd/providers/wire.hpp"

namespace lvs::providers {
namespace {

constexpr Duration kHeartbeat = std::chrono::seconds(1);
constexpr std::uint32_t kMaxFiles = 65'536;  // each question that waits for a name server has a socket

Result<std::unique_ptr<Source>> make_source(Resolver& resolver, const model::Provider& provider,
                                            const Publish& publish) {
    using Kind = model::ProviderKind;
    if (provider.kind == Kind::file) return make_file_source(resolver.loop(), provider.path, publish);

    auto origin = Origin::of(provider);
    if (!origin) return std::unexpected(origin.error());
    if (provider.kind == Kind::http) return make_http_source(resolver, *std::move(origin), provider.interval, publish);
    if (provider.kind == Kind::consul) return make_consul_source(resolver, *std::move(origin), publish);
    return make_kubernetes_source(resolver, *std::move(origin), publish);
}

class Server {
public:
    // Serves until lvsd ends.
    void run() {
        LVS_ASSERT(link_watch_.borrow(kLinkFd));
        link_.send_hello();
        on_heartbeat();
        on_link();
        loop_.run();
    }

private:
    struct Provider {
        model::Provider settings;
        std::unique_ptr<Source> source{};  // null while it has no list
        std::set<model::ListId> lists{};
    };
    struct List {
        wire::Watch watch;
        std::optional<Listing> sent{};  // in this round
    };

    void on_heartbeat() {
        link_.send_heartbeat();
        heartbeat_.start(kHeartbeat, [this] { on_heartbeat(); });
    }

    void on_link() {
        if (const auto received = link_.receive())
            std::visit([this](const auto& command) { carry_out(command); }, received->command);

        if (link_.is_closed())
            loop_.stop();
        else
            link_watch_.await_readable([this] { on_link(); });
    }

    void carry_out(const wire::Providers& command) {
        auto former = std::exchange(providers_, {});
        for (const auto& settings : command.all) {
            const auto found = former.find(settings.name);
            const bool is_unchanged = found != former.end() && found->second.settings == settings;
            providers_.emplace(settings.name, is_unchanged ? std::move(found->second) : Provider{settings});
        }
        former.clear();

        for (const auto& [id, list] : lists_) {
            const auto found = providers_.find(id.provider);
            const bool is_read = id.provider.empty() || (found != providers_.end() && found->second.lists.contains(id));
            if (!is_read) watch(id);
        }
    }

    void carry_out(const wire::Watch& command) {
        lists_.insert_or_assign(command.id, List{command});
        watch(command.id);
    }

    void carry_out(const wire::Forget& command) {
        lists_.erase(command.id);
        dns_->forget(command.id);

        const auto found = providers_.find(command.id.provider);
        if (found == providers_.end() || !found->second.lists.contains(command.id)) return;

        auto& provider = found->second;
        provider.source->forget(command.id);
        provider.lists.erase(command.id);
        if (provider.lists.empty()) provider.source.reset();
    }

    void watch(const model::ListId& id) {
        if (id.provider.empty())
            dns_->watch(id);
        else if (const auto watched = watch_at_provider(id); !watched)
            publish(id, no_answer(to_string(watched.error())));
    }

    Result<void> watch_at_provider(const model::ListId& id) {
        const auto found = providers_.find(id.provider);
        if (found == providers_.end()) return std::unexpected(Error{{}, "there is no such provider"});

        auto& provider = found->second;
        if (auto valid = validate_name(provider.settings.kind, id.name); !valid) return valid;

        if (!provider.source) {
            auto source = make_source(resolver_, provider.settings, publish_);
            if (!source) return std::unexpected(source.error());
            provider.source = *std::move(source);
        }

        provider.lists.insert(id);
        provider.source->watch(id);
        return {};
    }

    void publish(const model::ListId& id, Listing listing) {
        auto& list = lists_.at(id);
        if (list.sent == listing) return;

        for (auto& piece : wire::pieces_of(list.watch, listing))
            link_.send_waiting(std::move(piece));
        list.sent = std::move(listing);
    }

    asio::io_context loop_{1};
    DaemonLink<wire::Protocol> link_;
    FdWatch link_watch_{loop_};
    Timer heartbeat_{loop_};

    Resolver resolver_{loop_};
    Publish publish_ = std::bind_front(&Server::publish, this);
    std::unique_ptr<Source> dns_ = make_dns_source(resolver_, publish_);
    std::map<std::string, Provider> providers_;
    std::map<model::ListId, List> lists_;
};

Result<void> confine_and_serve(const WorkerArguments& arguments) {
    static_cast<void>(raise_file_limit(kMaxFiles));
    if (auto dropped = drop_privileges(arguments.identity, arguments.parent); !dropped) return dropped;

    tls::read_system_authorities();
    static Server server;  // Asio makes its descriptors here; the sandbox would forbid that
    if (auto installed = install_seccomp(Sandbox::provider); !installed) return installed;
    server.run();
    return {};
}

}  // namespace
}  // namespace lvs::providers

int main(int argc, char** argv) {
    lvs::worker_main("lvsd-provider", argc, argv, lvs::providers::confine_and_serve);
}
