// SPDX-License-Identifier: GPL-2.0-or-later
//
// The words of haproxy.cfg whose loss admits nobody. The loss of any other word makes the result unsafe. A word
// belongs here only if no argument lets it refuse a client, choose a backend, or change a part of a request that a
// server may trust.
#include <fmt/core.h>

#include "lvsd/tools/import/formats.hpp"
#include "lvsd/tools/import/haproxy/haproxy.hpp"

namespace lvs::import_from {

bool may_protect_in_haproxy(const Statement& statement) {
    constexpr std::string_view kHarmless =
        // the choice among the servers of a backend, and their health
        "balance cookie dynamic-cookie-key appsession stick persist force-persist ignore-persist retries redispatch "
        "http-check tcp-check monitor nameserver "
        // responses
        "compression errorfile errorfiles errorloc errorloc302 errorloc303 http-error h1-case-adjust "
        "h1-case-adjust-file "
        // sections that act on requests only through a rule
        "cache program http-errors log-forward fcgi-app crt-store acme "
        // the process; each use of a variable has its own remark
        "log log-tag node description maxconn nbthread timeout mailer email-alert setenv presetenv set-dumpable "
        "zero-warning nosplice noepoll thread-groups max-keep-alive-queue ssl-default-bind-curves "
        "ssl-load-extra-files ssl-load-extra-del-ext";
    static const std::map<std::string, std::string_view, std::less<>> second_words{
        {"option",
         "httpchk tcp-check ssl-hello-chk pgsql-check redis-check ldap-check external-check persist "
         "accept-invalid-http-request accept-invalid-http-response h1-case-adjust-bogus-client "
         "h1-case-adjust-bogus-server"},
        {"stats", "socket auth"},
        {"filter", "compression cache trace"},
        {"http-request", "cache-use set-nice set-timeout set-priority-class set-priority-offset early-hint"},
        {"http-response", "cache-store capture set-log-level set-nice"},
        {"tcp-response", "inspect-delay"}};

    const auto found = second_words.find(statement.keyword());
    return found != second_words.end() ? !is_among(statement.peek(), found->second)
                                       : !is_among(statement.keyword(), kHarmless);
}

void haproxy::skip_harmless_option(const Statement& line, std::size_t& at, const Scope& scope) {
    const auto& word = line.peek(at);
    const bool has_value =
        is_among(word,
                 "process mss nice tcp-ut ssl-max-ver tls-ticket-keys "
                 "observe error-limit on-error on-marked-up track agent-addr agent-send check-proto max-reuse "
                 "minconn maxqueue init-addr resolve-prefer resolve-opts");
    if (!has_value && !is_among(word, "allow-0rtt defer-accept no-ca-names non-stick no-ssl-reuse")) return;

    scope.warn(line.place, fmt::format("`{}` of {} is left out", line.take(at), line.text()));
    if (has_value) line.take(++at);
}

}  // namespace lvs::import_from
