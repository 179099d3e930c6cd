// SPDX-License-Identifier: GPL-2.0-or-later
//
// The providers `file` and `http`. One document of target groups serves all lists of a provider.
#include "lvsd/base/io/blocking_worker.hpp"
#include "lvsd/providers/io/source.hpp"
#include "lvsd/providers/target_groups.hpp"

namespace lvs::providers {
namespace {

class GroupSource : public Source {
public:
    explicit GroupSource(Publish publish) : publish_(std::move(publish)) {}

    void watch(const model::ListId& id) override {
        lists_.insert(id);
        unpublished_.insert(id);
    }

    void forget(const model::ListId& id) override {
        lists_.erase(id);
        unpublished_.erase(id);
    }

protected:
    // Ends a read of the source. Without `groups` the document is unchanged, and only new requests are answered.
    void on_read(std::optional<TargetGroups> groups) {
        if (groups) {
            groups_ = std::move(groups);
            unpublished_ = lists_;
        }
        if (!groups_) return;

        for (const auto& id : std::exchange(unpublished_, {}))
            publish_(id, groups_->select(parse_selector(id.name).value(), id.family));
    }

private:
    Publish publish_;
    std::optional<TargetGroups> groups_;
    std::set<model::ListId> lists_;
    std::set<model::ListId> unpublished_;
};

// Polls the file, because inotify misses a swapped link above it and a change on a network file system. A thread of its
// own reads it, since such a file system can hang.
class FileSource final : public GroupSource {
public:
    FileSource(asio::io_context& loop, const std::string& path, Publish publish)
        : GroupSource(std::move(publish)),
          file_(std::make_shared<ChangingFile>(path, kMaxDocument)),
          reader_(loop),
          pause_(loop) {
        poll();
    }

private:
    static constexpr Duration kPause = std::chrono::milliseconds(100);

    static std::optional<TargetGroups> read_if_changed(ChangingFile& file) {
        const auto text = file.read_if_changed();
        if (!text) return std::nullopt;
        return *text ? TargetGroups::parse(**text) : TargetGroups::unreadable(to_string(text->error()));
    }

    void poll() {
        reader_.run([file = file_] { return read_if_changed(*file); }, std::bind_front(&FileSource::on_polled, this));
    }

    // A spoilt file may just be half written. It counts only if it is unchanged at the next poll.
    void on_polled(std::optional<TargetGroups> groups) {
        pause_.start(kPause, [this] { poll(); });
        if (groups && groups->is_spoilt()) {
            suspect_ = std::move(groups);
            return;
        }

        on_read(groups ? std::move(groups) : std::move(suspect_));
        suspect_.reset();
    }

    std::shared_ptr<ChangingFile> file_;  // only the reader's thread uses it, and that can outlive this object
    BlockingWorker reader_;
    Timer pause_;
    std::optional<TargetGroups> suspect_;
};

class HttpSource final : public GroupSource {
public:
    HttpSource(Resolver& resolver, Origin origin, Duration interval, Publish publish)
        : GroupSource(std::move(publish)),
          origin_(std::move(origin)),
          interval_(interval),
          poller_(resolver, origin_,
                  {.next_request = [] { return HttpRequest{}; },
                   .on_result = std::bind_front(&HttpSource::on_result, this)}) {}

    void watch(const model::ListId& id) override {
        GroupSource::watch(id);
        poller_.hurry();
    }

private:
    Duration on_result(const HttpResult& result) {
        on_read(result.problem.empty() ? TargetGroups::parse(result.body) : TargetGroups::unreadable(result.problem));
        return interval_;
    }

    Origin origin_;
    Duration interval_;
    Poller poller_;
};

}  // namespace

std::unique_ptr<Source> make_file_source(asio::io_context& loop, const std::string& path, Publish publish) {
    return std::make_unique<FileSource>(loop, path, std::move(publish));
}

std::unique_ptr<Source> make_http_source(Resolver& resolver, Origin origin, Duration interval, Publish publish) {
    return std::make_unique<HttpSource>(resolver, std::move(origin), interval, std::move(publish));
}

}  // namespace lvs::providers
