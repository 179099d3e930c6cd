// SPDX-License-Identifier: GPL-2.0-or-later
#include <utility>

#include "ipvs/io/netlink.hpp"
#include "ipvs/io/operations.hpp"

namespace lvs::ipvs {
namespace {

class ReadSync final : public Session::Operation, public std::enable_shared_from_this<ReadSync> {
public:
    ReadSync(Session& session, std::function<void(Result<SyncDaemons>)> handler)
        : session_(session), handler_(std::move(handler)) {}

    void run() override {
        session_.with_family([self = shared_from_this()](const Result<void>& found) {
            if (!found) {
                self->finish(found);
                return;
            }

            self->session_.ask(
                codec::encode_get_sync,
                [self](const codec::Message& message) {
                    if (auto daemon = codec::parse_sync(message)) self->daemons_.insert(std::move(*daemon));
                },
                [self](const Result<void>& result) { self->finish(result); }, true);
        });
    }

private:
    void finish(const Result<void>& result) {
        const auto self = shared_from_this();
        session_.next();
        if (result)
            handler_(std::move(daemons_));
        else
            handler_(std::unexpected(explain(result.error())));
    }

    Session& session_;
    std::function<void(Result<SyncDaemons>)> handler_;
    SyncDaemons daemons_;
};

// One step after the other, up to the first that fails.
class ChangeSync final : public Session::Operation, public std::enable_shared_from_this<ChangeSync> {
public:
    ChangeSync(Session& session, std::vector<SyncStep> steps, DoneHandler handler)
        : session_(session), steps_(std::move(steps)), handler_(std::move(handler)) {}

    void run() override {
        session_.with_family([self = shared_from_this()](const Result<void>& found) { self->on_done(found); });
    }

private:
    void on_done(const Result<void>& result) {
        if (!result || next_ == steps_.size()) {
            finish(result);
            return;
        }

        const auto& step = steps_[next_++];
        session_.ask([&step](const codec::Header& header, codec::Bytes& out) { codec::encode_sync(header, step, out); },
                     [](const codec::Message&) {},
                     [self = shared_from_this()](const Result<void>& done) { self->on_done(done); });
    }
    void finish(const Result<void>& result) {
        const auto self = shared_from_this();
        session_.next();
        if (result)
            handler_({});
        else
            handler_(std::unexpected(explain(result.error())));
    }

    Session& session_;
    std::vector<SyncStep> steps_;
    std::size_t next_ = 0;
    DoneHandler handler_;
};

class SetPeers final : public Session::Operation, public std::enable_shared_from_this<SetPeers> {
public:
    SetPeers(Session& session, PeerSettings settings, DoneHandler handler)
        : session_(session), settings_(std::move(settings)), handler_(std::move(handler)) {}

    void run() override {
        session_.with_family([self = shared_from_this()](const Result<void>& found) {
            if (!found || !self->session_.has_extension()) {
                self->finish(found);
                return;
            }

            self->session_.ask_extension(
                [self](const codec::Header& header, codec::Bytes& out) {
                    codec::encode_set_peers(header, self->settings_, out);
                },
                [](const codec::Message&) {}, [self](const Result<void>& done) { self->finish(done); });
        });
    }

private:
    void finish(const Result<void>& result) {
        const auto self = shared_from_this();
        session_.next();
        handler_(result);
    }

    Session& session_;
    PeerSettings settings_;
    DoneHandler handler_;
};

}  // namespace

void Kernel::set_sync_peers(PeerSettings settings, std::function<void(const Result<void>&)> handler) {
    session_->enqueue(std::make_shared<SetPeers>(*session_, std::move(settings), std::move(handler)));
}

void Kernel::sync_daemons(std::function<void(Result<SyncDaemons>)> handler) {
    session_->enqueue(std::make_shared<ReadSync>(*session_, std::move(handler)));
}

void Kernel::change_sync(std::vector<SyncStep> steps, std::function<void(const Result<void>&)> handler) {
    session_->enqueue(std::make_shared<ChangeSync>(*session_, std::move(steps), std::move(handler)));
}

}  // namespace lvs::ipvs
