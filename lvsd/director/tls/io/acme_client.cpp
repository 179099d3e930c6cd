// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/director/tls/io/acme_client.hpp"

#include <algorithm>

namespace lvs::director {

void AcmeClient::start(const AcmeJob& job) {
    const auto serial = job.serial;
    auto& process = running_[serial].process;
    const auto on_message = [this, serial](std::span<const std::uint8_t> bytes) -> Result<void> {
        auto report = acme::decode_report(bytes);
        if (!report) return std::unexpected(report.error());
        if (!std::holds_alternative<acme::Alive>(*report)) on_report_({serial, *std::move(report)});
        return {};
    };
    process = std::make_unique<Supervisor>(
        loop_,
        Supervisor::Program{.path = program_,
                            .arguments = {"--user", "lvsd-acme", job.ca_file},
                            .name = "ACME client",
                            .silence = std::chrono::seconds(10),
                            .grace = std::chrono::milliseconds(200)},
        Supervisor::Callbacks{.on_hello = on_message,
                              .on_ready = [&process, order = job.order] { process->send(acme::encode(order)); },
                              .on_message = on_message,
                              .on_lost =
                                  [this, serial](const std::string& reason) {
                                      on_report_({serial, acme::Failed{reason}});
                                  }});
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
            running.process->send(acme::encode(acme::Proceed{}));
    }
}

}  // namespace lvs::director
