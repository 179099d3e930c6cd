// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/tools/ctl/outcome.hpp"

#include <fmt/core.h>

#include <boost/json.hpp>
#include "lvsd/base/io/this_host.hpp"

namespace lvs::ctl {
namespace {

struct Outcome {
    std::string document;
    std::optional<std::string> error;
    std::optional<bool> has_changed;
};

Outcome& outcome() {
    static Outcome only;
    return only;
}

}  // namespace

int report_json(std::string document) {
    document.erase(document.find_last_not_of('\n') + 1);
    outcome().document = std::move(document);
    return kDone;
}

int report_failure(const std::string& text, int status) {
    outcome().error = printable_lines(text);
    fmt::print(stderr, "lvsctl: {}\n", *outcome().error);
    return status;
}

int report_error(const Error& error) {
    if (error.code == std::errc::operation_canceled)  // the words of lvsd or its warden
        return report_failure(error.context);

    const auto advice = error.code == std::errc::permission_denied
                            ? "Every user may read the state: the private socket should have mode 0666."
                            : fmt::format(
                                  "Is it running? Try: {}; {}. If lvsd uses another socket: lvsctl --socket PATH. "
                                  "Over the system bus: lvsctl --system.",
                                  this_host().status, this_host().log);
    return report_failure(fmt::format("cannot reach lvsd: {}\n{}", printable(to_string(error)), advice));
}

void report_changed(bool has_changed) {
    outcome().has_changed = has_changed;
}

std::string outcome_json() {
    const auto& [document, error, has_changed] = outcome();
    if (!error && !has_changed) return document.empty() ? "" : document + '\n';

    boost::system::error_code ignored;
    auto parsed = boost::json::parse(document, ignored);
    auto& out = parsed.is_object() ? parsed.get_object() : parsed.emplace_object();
    if (error) out["error"] = *error;
    out["changed"] = has_changed.value_or(false);
    return boost::json::serialize(out) + '\n';
}

}  // namespace lvs::ctl
