// SPDX-License-Identifier: GPL-2.0-or-later
//
// The operator's persistent overrides: those of servers (kept by the engine) and held virtual routers (kept by this
// class). Both are stored in one file of the state directory (override_file.hpp).
#pragma once

#include <set>
#include <string>

#include "lvsd/engine/engine.hpp"
#include "lvsd/runtime/blocking_worker.hpp"

namespace lvs::director {

class OverrideStore {
public:
    OverrideStore(asio::io_context& loop, std::string path)
        : loop_(loop), path_(std::move(path)), blocking_worker_(loop) {}
    ~OverrideStore() { static_cast<void>(blocking_worker_.wait(kTimeout)); }

    // Gives the engine, which has no servers yet, the overrides of the file. No file: no overrides.
    [[nodiscard]] Result<void> load(engine::Engine& engine);
    // Fails as well if the disk takes longer than kTimeout. The file is then written later, if that is possible.
    void store(const engine::Engine& engine, std::function<void(const Result<void>&)> done);

    // Virtual routers that are not to be master here.
    [[nodiscard]] const std::set<std::string>& held() const { return held_; }
    // Both also apply to the other routers of the sync group. They return true if held() changed.
    bool hold(const model::Config& config, const std::string& router);
    bool release(const model::Config& config, const std::string& router);

    // Between `lvsctl leave` and `lvsctl join`.
    [[nodiscard]] bool has_left() const { return has_left_; }
    void set_left(bool has_left) { has_left_ = has_left; }

private:
    static constexpr Duration kTimeout = std::chrono::seconds(1);

    asio::io_context& loop_;
    std::string path_;
    BlockingWorker blocking_worker_;
    std::set<std::string> held_;
    bool has_left_ = false;
};

}  // namespace lvs::director
