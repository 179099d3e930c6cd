// SPDX-License-Identifier: GPL-2.0-or-later
//
// The driver of the certificates: it watches their files, and runs the orders of ACME. Thread: the loop.
#pragma once

#include "lvsd/certificates/io/acme_client.hpp"
#include "lvsd/certificates/io/certificate_reader.hpp"
#include "lvsd/director/driver.hpp"
#include "lvsd/director/io/callbacks.hpp"

namespace lvs::director {

class CertificateDriver final : public Driver {
public:
    // `acme_program` is the path of lvsd-acme.
    CertificateDriver(asio::io_context& loop, const std::string& acme_program, const LoopCallbacks& callbacks)
        : reader_(loop, callbacks.handle), acme_(loop, acme_program, callbacks.handle) {}

    // Watches the certificate files of a new configuration, and runs exactly the desired ACME jobs. Results and
    // failures go to `callbacks.handle`.
    void reconcile(const Desired& desired) override {
        if (applied_.is_due(desired.config_generation)) reader_.watch(desired.files->certificates);
        acme_.reconcile(desired.tls->jobs());
    }

    void stop(const Desired&) override {
        reader_.stop();
        acme_.reconcile({});
    }

private:
    CertificateReader reader_;
    AcmeClient acme_;
    Applied applied_;
};

}  // namespace lvs::director
