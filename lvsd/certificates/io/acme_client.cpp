// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/certificates/io/acme_client.hpp"

#include <algorithm>

namespace lvs::director {

void AcmeClient::start(const AcmeJob& job) {
    const auto serial = job.serial;
    auto& process = running_[serial].process;

    Supervisor::Program program{.path = program_,
                                .arguments = {"--user", "lvsd-acme", job.ca_file},
                                .name = "ACME client",
                                .silence = std::chrono::seconds(10),
                                .grace = std::chrono::milliseconds(200)};
    Worker<acme::Protocol>::Callbacks callbacks{.on_ready = [&process, order = job.order] { process->send(order); },
                                                .on_report =
                                                    [this, serial](acme::Report& report) {
                                                        on_report_({serial, std::move(report)});
                                                        return Result<void>();
                                                    },
                                                .on_lost =
                                                    [this, serial](const std::string& reason) {
                                                        on_report_({serial, acme::Failed{reason}});
                                                    }};

    process = std::make_unique<Worker<acme::Protocol>>(loop_, std::move(program), std::move(callbacks));
    process->start();
}

void AcmeClient::reconcile(const std::vector<AcmeJob>& jobs) {
    std::erase_if(running_, [&jobs](const auto& entry) {
        const bool is_over = std::ranges::count(jobs, entry.first, &AcmeJob::serial) == 0;
        if (is_over) entry.second.process->stop();
        return is_over;
    });

    for (const auto& job : jobs) {
        if (!running_.contains(job.serial)) start(job);
        for (auto& running = running_.at(job.serial); running.approved < job.approved; ++running.approved)
            running.process->send(acme::Proceed{});
    }
}

}  // namespace lvs::director
