// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/director/tls/io/acme_client.hpp"

namespace lvs::director {

void AcmeClient::start(const AcmeJob& job) {
    serial_ = job.serial;
    approved_ = 0;
    const auto on_message = [this](std::span<const std::uint8_t> bytes) -> Result<void> {
        auto report = acme::decode_report(bytes);
        if (!report) return std::unexpected(report.error());
        if (!std::holds_alternative<acme::Alive>(*report)) on_report_({serial_, *std::move(report)});
        return {};
    };
    process_ = std::make_unique<Supervisor>(
        loop_,
        Supervisor::Program{.path = program_,
                            .arguments = {"--user", "lvsd-acme", job.ca_file},
                            .name = "ACME client",
                            .silence = std::chrono::seconds(10),
                            .grace = std::chrono::milliseconds(200)},
        Supervisor::Callbacks{.on_hello = on_message,
                              .on_ready = [this, order = job.order] { process_->send(acme::encode(order)); },
                              .on_message = on_message,
                              .on_lost =
                                  [this](const std::string& reason) {
                                      on_report_({serial_, acme::Failed{reason}});
                                  }});
    process_->start();
}

void AcmeClient::reconcile(const AcmeJob* job) {
    if (job == nullptr || job->serial != serial_) {
        if (process_) process_->stop();
        process_.reset();
    }
    if (job == nullptr) return;
    if (!process_) start(*job);
    for (; approved_ < job->approved; ++approved_)
        process_->send(acme::encode(acme::Proceed{}));
}

}  // namespace lvs::director
