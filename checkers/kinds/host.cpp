// SPDX-License-Identifier: GPL-2.0-or-later
//
// process and route: this host runs a process, or has a route. Only trackers have these kinds
// (lvsd/config/model/tracker_check.hpp), so they have no keys for the file.
#include <cerrno>
#include <memory>

#include "checkers/kind.hpp"

namespace lvs::checkers {
namespace {

class ExistenceProbe final : public Probe {
public:
    Step on_connected() override { return Step::wait(); }
    Step on_data(std::span<const std::uint8_t> /*bytes*/) override { return Step::wait(); }

    Verdict on_file(const runner::WatchedFile& answer) override {
        if (answer.error == 0) return Verdict::good("it exists");
        if (answer.error == ENOENT) return Verdict::bad(answer.text);
        return Verdict::skipped(answer.text);
    }
};

struct ExistencePlan final : Plan {
    explicit ExistencePlan(LocalFact of) : wanted(std::move(of)) {}
    LocalFact wanted;

    [[nodiscard]] Transport transport() const override { return Transport::local; }
    [[nodiscard]] LocalFact fact() const override { return wanted; }
    [[nodiscard]] std::unique_ptr<Probe> start(const Endpoint& /*target*/, std::uint64_t /*seed*/) const override {
        return std::make_unique<ExistenceProbe>();
    }
};

Result<PlanPtr> make_process(const Params& params) {
    return std::make_shared<ExistencePlan>(LocalProcess{value_or<std::string>(params, "name", "")});
}

Result<PlanPtr> make_route(const Params& params) {
    const auto table = static_cast<std::uint32_t>(value_or<std::int64_t>(params, "table", 0));
    return std::make_shared<ExistencePlan>(LocalRoute{value_or<Prefix>(params, "to", {}), table});
}

}  // namespace

const Kind kProcess{{.kind = "process", .doc = {}, .keys = {}}, make_process};
const Kind kRoute{{.kind = "route", .doc = {}, .keys = {}}, make_route};

}  // namespace lvs::checkers
