// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/providers/io/client.hpp"

#include "lvsd/base/io/clock.hpp"
#include "lvsd/base/io/worker.hpp"
#include "lvsd/providers/requests.hpp"

namespace lvs::providers {

class Client::Supervision {
public:
    Supervision(asio::io_context& loop, std::string program, std::function<void(model::ListAnswer)> on_answer)
        : loop_(loop), program_(std::move(program)), on_answer_(std::move(on_answer)) {}

    void configure(std::string user, std::vector<model::Provider> providers,
                   const std::vector<model::ListRequest>& requests) {
        requests_.configure(monotonic_now(), std::move(providers), requests);

        if (requests.empty() || user != user_) worker_.reset();
        user_ = std::move(user);
        if (!requests.empty() && !worker_) start_worker();
        carry_out();
    }

private:
    void start_worker() {
        const Supervisor::Program program{.path = program_,
                                          .arguments = {"--user", user_},
                                          .name = "provider process",
                                          .silence = std::chrono::seconds(5),
                                          .max_loop_percent = 50};
        worker_.emplace(loop_, program,
                        Worker<wire::Protocol>::Callbacks{.on_ready = std::bind_front(&Supervision::on_ready, this),
                                                          .on_report = std::bind_front(&Supervision::on_report, this),
                                                          .on_lost = std::bind_front(&Supervision::on_lost, this)});
        worker_->start();
    }

    void on_ready() {
        requests_.on_new_worker();
        carry_out();
    }

    Result<void> on_report(wire::Report& report) {
        auto accepted = requests_.on_piece(std::get<wire::Piece>(std::move(report)));
        carry_out();
        return accepted;
    }

    // A single loss goes unnoticed, because the replacement starts at once.
    void on_lost(const std::string& reason) {
        if (worker_->is_failing()) requests_.fail_all("lvsd-provider cannot run: " + reason);
        carry_out();
    }

    void carry_out() {
        for (const auto& command : requests_.take_commands())
            if (worker_) worker_->send(command);

        if (requests_.has_answer())
            timer_.start({}, [this] { deliver(); });
        else if (const auto deadline = requests_.deadline())
            timer_.start(*deadline - monotonic_now(), [this] { deliver(); });
        else
            timer_.cancel();
    }

    // Only the timer calls the owner, so the owner may end the worker there.
    void deliver() {
        requests_.advance(monotonic_now());
        while (auto answer = requests_.take_answer())
            on_answer_(*std::move(answer));
        carry_out();
    }

    asio::io_context& loop_;
    std::string program_;
    std::function<void(model::ListAnswer)> on_answer_;
    std::string user_;
    Requests requests_;
    std::optional<Worker<wire::Protocol>> worker_;
    Timer timer_{loop_};
};

Client::Client(asio::io_context& loop, std::string program, std::function<void(model::ListAnswer)> on_answer)
    : supervision_(std::make_unique<Supervision>(loop, std::move(program), std::move(on_answer))) {}

Client::~Client() = default;

void Client::configure(std::string user, std::vector<model::Provider> providers,
                       std::vector<model::ListRequest> requests) {
    supervision_->configure(std::move(user), std::move(providers), requests);
}

void Client::stop() {
    supervision_->configure({}, {}, {});
}

}  // namespace lvs::providers
