// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/host/io/obstacle_watch.hpp"

#include <algorithm>
#include <utility>

#include "lvsd/base/io/cpu_time.hpp"
#include "lvsd/base/io/runtime.hpp"
#include "lvsd/host/firewall/io/nftables.hpp"
#include "lvsd/host/preflight/io/network.hpp"

namespace lvs::director {

// The pause after a search, in multiples of its cost. The short one holds if rules change while there is an obstacle.
constexpr int kLongSearchPause = 100, kShortSearchPause = 10;

struct ObstacleWatch::Round {
    preflight::Obstacles obstacles;
    Duration cost{};
};

class ObstacleWatch::Searcher {
public:
    // `may_repeat`: the ways are those of the last round, and its obstacles are confirmed.
    Round run(const std::vector<preflight::Way>& ways, bool may_repeat) {
        const auto begun = thread_cpu_time();
        const bool has_changed = changes_.read(ruleset_) == firewall::Changes::Kind::rules;
        if (may_repeat && !has_changed && monotonic_now() < due_) return found_;

        if (has_changed || is_doubtful_) {
            auto read = firewall::read_nftables();
            is_doubtful_ = !read && !ruleset_.tables.empty();
            ruleset_ = std::move(read).value_or(firewall::Ruleset{});
        }

        auto found = find_obstacles(ways, ruleset_, preflight::read_network(), preflight::Search::total);
        is_doubtful_ |= !found.empty();  // a table ends with its owner, and no notification says so
        found_ = {std::move(found), thread_cpu_time() - begun};
        due_ = monotonic_now() + kLongSearchPause * found_.cost;
        return found_;
    }

private:
    firewall::Changes changes_;
    firewall::Ruleset ruleset_;
    bool is_doubtful_ = false;
    Round found_;
    Time due_{};
};

ObstacleWatch::ObstacleWatch(asio::io_context& loop) : searcher_(std::make_shared<Searcher>()), worker_(loop) {}

const preflight::Obstacles& ObstacleWatch::poll(const model::Config& config, std::uint64_t generation) {
    if (config.services.empty()) lasting_.clear();
    if (config.services.empty() || is_running_ || (generation == generation_ && monotonic_now() < next_))
        return lasting_;

    const bool may_repeat = generation == generation_ && !last_.empty() && lasting_.size() == last_.size();
    generation_ = generation;
    is_running_ = true;
    worker_.run([searcher = searcher_, ways = preflight::ways_of(config),
                 may_repeat] { return searcher->run(ways, may_repeat); },
                [this](Round round) { finish(std::move(round)); });
    return lasting_;
}

void ObstacleWatch::finish(Round round) {
    is_running_ = false;
    for (auto& [service, obstacle] : round.obstacles)
        obstacle.since = last_.contains(service) ? last_.at(service).since : monotonic_now();

    lasting_ = round.obstacles;
    const auto unconfirmed =
        std::erase_if(lasting_, [this](const auto& entry) { return !last_.contains(entry.first); });
    last_ = std::move(round.obstacles);

    next_ = monotonic_now();
    const int pause = last_.empty() ? kLongSearchPause : kShortSearchPause;
    if (unconfirmed == 0) next_ += std::max<Duration>(pause * round.cost, std::chrono::milliseconds(1500));
}

}  // namespace lvs::director
