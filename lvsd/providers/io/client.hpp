// SPDX-License-Identifier: GPL-2.0-or-later
//
// lvsd's end of lvsd-provider. It runs the worker while there is a request, and replaces a worker that is lost.
// Thread: that of its loop.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "lvsd/base/io/asio.hpp"
#include "lvsd/config/model/server_list.hpp"

namespace lvs::providers {

class Client {
public:
    // `program` is the path of lvsd-provider. The loop calls `on_answer`, never a function below. It may call them, but
    // must not destroy this object.
    Client(asio::io_context& loop, std::string program, std::function<void(model::ListAnswer)> on_answer);
    ~Client();

    // Sets the whole desired state; each list has at most one request. The worker runs as `user`, or as nobody if the
    // host has no such user. A request or a provider that is unchanged is not disturbed.
    //
    // Each new pair of list and round gets an answer within 10 s. No answer comes for a former round, or for a list that
    // is no longer requested. While the worker cannot run, the answers have no servers and say so. Its replacement
    // answers each list again, except one that does not follow and has had its servers.
    void configure(std::string user, std::vector<model::Provider> providers, std::vector<model::ListRequest> requests);

    // Ends the worker and forgets all requests. No answer follows.
    void stop();

private:
    class Supervision;
    std::unique_ptr<Supervision> supervision_;
};

}  // namespace lvs::providers
