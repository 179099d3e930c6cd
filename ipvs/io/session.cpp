// SPDX-License-Identifier: GPL-2.0-or-later
#include "ipvs/io/session.hpp"

#include <fmt/core.h>

#include <algorithm>

namespace lvs::ipvs {
namespace {

Error explain_missing() {
    return {std::make_error_code(std::errc::protocol_not_supported),
            "the kernel has no IPVS: run `modprobe ip_vs`; if there is no such module, install one built for "
            "this kernel (in a container: load it on the host), or serve TCP with `forward = \"proxy\"`"};
}

}  // namespace

Error explain(const Error& error) {
    if (error.code == std::errc::operation_not_permitted)
        return {error.code,
                "ipvs: the table needs CAP_NET_ADMIN, and that outside of any user namespace; `forward = \"proxy\"` "
                "serves TCP without it"};
    return {error.code, "ipvs: " + error.context};
}

Error explain(const Command& command, const Error& error) {
    const bool no_scheduler = !is_dest_verb(command.verb) && error.code == std::errc::no_such_file_or_directory;
    const bool is_mixed = is_dest_verb(command.verb) && error.code == std::errc::invalid_argument &&
                          command.dest.address.address.family() != family_of(command.service);

    std::string hint;
    if (no_scheduler)
        hint = fmt::format(": the kernel has no scheduler \"{0}\" (modprobe ip_vs_{0})",
                           command.service_settings.scheduler);
    if (is_mixed)
        hint =
            ": the kernel takes no server of another IP family while a synchronisation daemon runs (ipvsadm -L "
            "--daemon)";

    const auto words = error.context == "netlink" ? std::string() : ": " + error.context;
    return {error.code, fmt::format("ipvs: {}{}{}", to_string(command), words, hint)};
}

Session::Session(asio::io_context& loop, Transport::Options options, bool load_module, Watch::Open open_watch)
    : loop_(loop),
      load_module_(load_module),
      transport_(std::make_shared<Transport>(loop, std::move(options))),
      watch_(std::make_shared<Watch>(loop, std::move(open_watch))) {
    watch_->on_news([this](const News& news) { on_news(news); });
}

void Session::enqueue(std::shared_ptr<Operation> operation) {
    if (closed_) return;
    operations_.push_back(std::move(operation));
    if (operations_.size() == 1) start_front();
}

void Session::next() {
    if (!operations_.empty()) operations_.pop_front();
    if (!operations_.empty()) start_front();
}

void Session::close() {
    closed_ = true;
    watch_->close();
    transport_->close();
    operations_.clear();
}

void Session::start_front() {
    asio::post(loop_, [weak = weak_from_this()] {
        const auto self = weak.lock();
        if (!self || self->operations_.empty()) return;
        const auto operation = self->operations_.front();  // stays alive while it runs
        operation->run();
    });
}

void Session::ask(Encoder encode, MessageHandler on_message, DoneHandler on_done, bool is_dump) {
    ask_family([this] { return family_; }, std::move(encode), std::move(on_message), std::move(on_done), is_dump);
}

void Session::ask_extension(Encoder encode, MessageHandler on_message, DoneHandler on_done, bool is_dump) {
    ask_family([this] { return extension_.id; }, std::move(encode), std::move(on_message), std::move(on_done), is_dump);
}

void Session::ask_family(std::function<std::uint16_t()> number, Encoder encode, MessageHandler on_message,
                         DoneHandler on_done, bool is_dump) {
    Request request;
    request.encode = [number = std::move(number), encode = std::move(encode)](std::uint32_t sequence,
                                                                              codec::Bytes& out) {
        encode({.family = number(), .sequence = sequence}, out);
    };
    request.on_message = std::move(on_message);
    request.on_done = std::move(on_done);
    request.is_dump = is_dump;
    transport_->send(std::move(request));
}

// ---- which module this is -------------------------------------------------------------------------------

void Session::with_family(DoneHandler then) {
    if (is_resolved_) {
        then({});
        return;
    }

    watch_->open();  // before asking, so that no exchange of the module is missed
    resolve(std::move(then));
}

void Session::resolve(DoneHandler then) {
    family_ = 0;
    const auto encode = [](const codec::Header& header, codec::Bytes& out) {
        codec::encode_resolve(header.sequence, "IPVS", out);
    };
    const auto on_message = [this](const codec::Message& message) {
        if (const auto found = codec::parse_family(message)) family_ = found->id;
    };
    ask(encode, on_message, [this, then = std::move(then)](const Result<void>& result) { on_resolved(result, then); });
}

void Session::on_resolved(const Result<void>& result, const DoneHandler& then) {
    if (result && family_ != 0) {
        tried_modprobe_ = false;  // should the module go away later, we may try again
        resolve_extension(then);
    } else if (!result && result.error().code != std::errc::no_such_file_or_directory) {
        then(std::unexpected(explain(result.error())));
    } else if (!load_module_ || tried_modprobe_) {
        then(std::unexpected(explain_missing()));
    } else {
        try_modprobe(then);
    }
}

// Looks for the extension of our module. The kernel's own module does not have it; that is no error.
void Session::resolve_extension(const DoneHandler& then) {
    extension_ = {};
    watch_->leave_changes();
    watch_->leave_failures();

    const auto encode = [](const codec::Header& header, codec::Bytes& out) {
        codec::encode_resolve(header.sequence, codec::kExtension, out);
    };
    const auto on_message = [this](const codec::Message& message) {
        extension_ = codec::parse_family(message).value_or(codec::GenericFamily{});
    };
    ask(encode, on_message, [this, then](const Result<void>&) {
        is_resolved_ = true;
        watch_->join_failures(extension_.health);
        listen();
        then({});
    });
}

void Session::listen() {
    if (has_extension()) watch_->join_changes(extension_.events);
}

void Session::stop_listening() {
    watch_->leave_changes();
}

// If a new module was loaded, its families have other numbers and its table is empty.
void Session::on_news(const News& news) {
    const auto is_new = [this](std::uint16_t id) { return id != family_ && id != extension_.id; };
    const bool replaced = std::ranges::any_of(news.families, is_new);
    if (replaced) forget_family();
    if (on_failures_ && !news.failures.empty()) on_failures_(news.failures);
    if (!on_changes_) return;
    if (replaced || news.lost || !news.changes.empty())
        on_changes_({.lost = news.lost || replaced, .changes = news.changes});
}

void Session::try_modprobe(const DoneHandler& then) {
    tried_modprobe_ = true;
    run_modprobe(loop_, "ip_vs", [weak = weak_from_this(), then] {
        const auto self = weak.lock();
        if (self && !self->closed_) self->resolve(then);
    });
}

}  // namespace lvs::ipvs
