// SPDX-License-Identifier: GPL-2.0-or-later
//
// Has lvsd-provider read the desired lists. Each purpose has a worker of its own while it wants a list, so a plan
// disturbs no watch of the running configuration.
//
// Owner: the main loop. Thread: the loop.
#pragma once

#include <functional>
#include <string>

#include "lvsd/director/driver.hpp"
#include "lvsd/providers/io/client.hpp"

namespace lvs::director {

class ListDriver final : public Driver {
public:
    // `program` is the path of lvsd-provider. `handle` gets each ListRead.
    ListDriver(asio::io_context& loop, const std::string& program, const std::function<void(Input)>& handle)
        : servers_(loop, program, answer_for(ListRead::Purpose::servers, handle)),
          plan_(loop, program, answer_for(ListRead::Purpose::plan, handle)),
          witness_(loop, program, answer_for(ListRead::Purpose::witness, handle)) {}

    void reconcile(const Desired& desired) override {
        configure(servers_, desired.lists);
        configure(plan_, desired.list_trials);
        configure(witness_, desired.witness_lists);
    }

    void stop(const Desired&) override {
        for (auto* client : {&servers_, &plan_, &witness_})
            client->stop();
    }

private:
    static std::function<void(model::ListAnswer)> answer_for(ListRead::Purpose purpose,
                                                             const std::function<void(Input)>& handle) {
        return [purpose, handle](model::ListAnswer answer) { handle(ListRead{purpose, std::move(answer)}); };
    }

    void configure(providers::Client& client, const Versioned<ListsWanted>& wanted) {
        if (applied_.is_due(wanted)) client.configure(wanted.value.user, wanted.value.providers, wanted.value.requests);
    }

    providers::Client servers_, plan_, witness_;
    Applied applied_;
};

}  // namespace lvs::director
