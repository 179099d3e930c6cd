// SPDX-License-Identifier: GPL-2.0-or-later
#include "checkers/tls/tls.hpp"

#include <fmt/core.h>
#include <openssl/err.h>
#include <openssl/x509v3.h>

#include <array>
#include <ctime>
#include <limits>

#include "checkers/reason.hpp"
#include "checkers/tls/tls_sessions.hpp"
#include "lvsd/config/model/proxied_check.hpp"
#include "lvsd/net/tls/client.hpp"
#include "lvsd/net/tls/expiry.hpp"

namespace lvs::checkers {

namespace {

constexpr std::array kTlsKeys{
    KeySpec{.key = "verify",
            .type = ValueType::boolean,
            .fallback = "true",
            .doc = "Whether the server's certificate must be valid, trusted and issued for the right name.",
            .example = "false",
            .is_left_unset = true},
    KeySpec{.key = "server_name",
            .shown_to = Audience::everybody,
            .doc = "The name to send (SNI) and to expect in the certificate. Default for https: `host`. Without a "
                   "name, the certificate must be issued for the address.",
            .example = "\"www.example.org\""},
    KeySpec{.key = "ca",
            .type = ValueType::file,
            .doc = "A PEM file with the certificate authorities to trust in place of the system's; at most 1 MiB. "
                   "lvsd reads it with the configuration, so reload lvsd after you change it.",
            .example = "\"/etc/lvsd/ca.pem\""},
    KeySpec{.key = "certificate",
            .type = ValueType::file,
            .doc = "A PEM file with the client certificate and its chain, and perhaps its key.",
            .example = "\"/etc/lvsd/client.pem\""},
    KeySpec{.key = "key",
            .type = ValueType::file,
            .doc = "A PEM file with the private key of the client certificate, without a passphrase.",
            .example = "\"/etc/lvsd/client.key\""},
    KeySpec{.key = "min_days",
            .type = ValueType::integer,
            .fallback = "0",
            .min = 0,
            .max = 3650,
            .doc = "The check fails if the server's certificate expires in fewer days than this.",
            .example = "7",
            .is_left_unset = true},
    KeySpec{.key = "resume",
            .type = ValueType::boolean,
            .fallback = "true",
            .doc =
                "Whether to resume earlier TLS sessions, which makes handshakes much cheaper. For that the check uses "
                "TLS 1.2 if the server allows it. Every few minutes it does a full handshake with the latest version "
                "and judges the certificate.",
            .example = "false",
            .is_left_unset = true},
};

struct TlsPlan final : Plan {
    PlanPtr inner;
    TlsContext context;
    bool verify = true;
    bool verifies_name = true;
    bool is_proxied = false;
    bool system_store = false;
    bool alpn_required = false;
    bool resume = false;
    std::string name;
    std::string alpn;  // the offered protocols, for reasons
    std::int64_t min_days = 0;
    mutable TlsSessions sessions;  // kept between runs; has no influence on verdicts

    [[nodiscard]] std::unique_ptr<Probe> start(const Endpoint& target, std::uint64_t seed) const override;
    [[nodiscard]] bool closes_by_reset(bool /*has_header*/) const override {
        return inner && inner->closes_by_reset(true);
    }
    [[nodiscard]] std::span<const Voter> voters() const override { return inner ? inner->voters() : Plan::voters(); }
    [[nodiscard]] std::optional<Verdict> count_votes(const Endpoint& target, const Verdict& own,
                                                     std::span<const Verdict> votes) const override {
        return inner->count_votes(target, own, votes);
    }
};

// The system clock, which OpenSSL uses for certificates, too.
std::time_t wall_clock() {
    return std::time(nullptr);
}

// Whole days, rounded down: 0 if the certificate expires within a day, -1 if it expired less than a day ago.
int days_until(std::time_t end) {
    constexpr std::time_t kDay = 86400;
    const auto left = end - wall_clock();
    return static_cast<int>(left >= 0 ? left / kDay : -((-left + kDay - 1) / kDay));
}

std::string count_days(int days) {
    return fmt::format("{} day{}", days, days == 1 ? "" : "s");
}

std::string last_tls_error() {
    const auto* text = ERR_reason_error_string(ERR_peek_error());
    ERR_clear_error();
    return text ? text : "protocol error";
}

class TlsProbe final : public Probe {
public:
    TlsProbe(const TlsPlan& plan, const Endpoint& target, std::uint64_t seed)
        : plan_(plan),
          target_(target),
          seed_(seed),
          connection_(SSL_new(plan.context.get())),
          inner_(plan.inner ? plan.inner->start(target, seed) : nullptr) {
        LVS_ASSERT(connection_);

        from_server_ = BIO_new(BIO_s_mem());
        to_server_ = BIO_new(BIO_s_mem());
        LVS_ASSERT(from_server_ && to_server_);
        BIO_set_mem_eof_return(from_server_, -1);
        SSL_set_bio(connection_.get(), from_server_, to_server_);  // the connection owns them

        SSL_set_connect_state(connection_.get());
        SSL_set_app_data(connection_.get(), this);
        set_name();
        if (plan_.resume) begin_cheaply();
    }

    ~TlsProbe() override {
        if (!plan_.resume) return;
        if ((offered_ || at_most_1_2_) && !shaken_) plan_.sessions.forget(target_);
        if (!trusted_ || !not_after_) return;

        // A broken connection ends without close_notify. Without this call, OpenSSL would not resume its session.
        SSL_set_shutdown(connection_.get(), SSL_SENT_SHUTDOWN | SSL_RECEIVED_SHUTDOWN);
        if (SSL_session_reused(connection_.get()) != 1 && !at_most_1_2_) {
            plan_.sessions.put_new(target_, ticket_.get(), wall_clock(), seed_);
        } else if (ticket_) {
            plan_.sessions.renew(target_, ticket_.get());
        }
    }
    TlsProbe(const TlsProbe&) = delete;
    TlsProbe& operator=(const TlsProbe&) = delete;

    // OpenSSL calls this with a session that a later run can resume. The last session replaces earlier ones.
    static int on_new_session(SSL* connection, SSL_SESSION* session) {
        static_cast<TlsProbe*>(SSL_get_app_data(connection))->ticket_.reset(session);
        return 1;  // takes ownership of the session
    }

    Step on_connected() override { return step(handshake()); }

    Step on_data(std::span<const std::uint8_t> bytes) override {
        LVS_ASSERT(BIO_write(from_server_, bytes.data(), static_cast<int>(bytes.size())) ==
                   static_cast<int>(bytes.size()));
        return step(shaken_ ? read_plain() : handshake());
    }

    Verdict on_eof(const Progress& progress) override {
        if (is_first_with_1_2()) return not_with_1_2();
        if (!shaken_) return Verdict::bad("connection closed during the TLS handshake");
        return with_days(inner_->on_eof(inside(progress)));
    }
    Verdict on_error(int error_number, const Progress& progress) override {
        if (!progress.connected) return Probe::on_error(error_number, progress);
        if (is_first_with_1_2()) return not_with_1_2();
        if (!shaken_) return Verdict::bad(stream_error(error_number) + " during the TLS handshake");
        return with_days(inner_->on_error(error_number, inside(progress)));
    }
    [[nodiscard]] Duration extra_time() const override { return inner_ ? inner_->extra_time() : Duration{}; }

    Verdict on_deadline(const Progress& progress) override {
        if (!progress.connected) return Probe::on_deadline(progress);
        if (!shaken_) return Verdict::bad("no TLS handshake in " + in_words(progress.timeout));
        return with_days(inner_->on_deadline(inside(progress)));
    }

    // OpenSSL sends no close_notify during the handshake, or after a fatal alert.
    Goodbye goodbye() override {
        if (SSL_is_init_finished(connection_.get()) != 1) return {};

        auto goodbye = inner_ && trusted_ ? inner_->goodbye() : Goodbye{};
        encrypt(goodbye.request);
        goodbye.request = take_output();

        SSL_shutdown(connection_.get());
        goodbye.close_notify = take_output();
        return goodbye;
    }

private:
    void set_name() {
        const auto name = plan_.name.empty() ? to_string(target_.address) : plan_.name;
        // with_tls() has validated the name.
        static_cast<void>(tls::set_server_name(connection_.get(), name, plan_.verifies_name));

        // With IPVS the clients judge the certificate, and some accept a name such as "w*.example.org".
        if (!plan_.is_proxied) SSL_set_hostflags(connection_.get(), 0);
    }

    std::optional<Verdict> handshake() {
        ERR_clear_error();
        const int done = SSL_do_handshake(connection_.get());
        if (done != 1) {
            if (SSL_get_error(connection_.get(), done) == SSL_ERROR_WANT_READ) return std::nullopt;
            if (is_first_with_1_2() || (at_most_1_2_ && is_refused_version())) return not_with_1_2();
            return Verdict::bad(why_not_shaken());
        }

        shaken_ = true;
        if (const auto* certificate = SSL_get0_peer_certificate(connection_.get())) {
            not_before_ = lvs::tls::time_of(X509_get0_notBefore(certificate)).value_or(0);
            not_after_ = lvs::tls::time_of(X509_get0_notAfter(certificate));
        }
        if (auto failure = evaluate_certificate()) return with_days(*std::move(failure));
        if (auto failure = evaluate_protocol()) return with_days(*std::move(failure));
        trusted_ = true;

        if (!inner_)
            return with_days(Verdict::good(fmt::format("{} handshake done", SSL_get_version(connection_.get()))));
        if (auto verdict = apply(inner_->on_connected())) return verdict;
        return read_plain();
    }

    [[nodiscard]] std::string why_not_shaken() const {
        constexpr int kNoProtocol = SSL_AD_REASON_OFFSET + SSL_AD_NO_APPLICATION_PROTOCOL;
        if (ERR_GET_REASON(ERR_peek_error()) != kNoProtocol) return "TLS handshake failed: " + last_tls_error();
        ERR_clear_error();
        return "expected ALPN " + plan_.alpn + ", the server speaks none of it";
    }

    void begin_cheaply() {
        auto start = plan_.sessions.next(target_, wall_clock());
        at_most_1_2_ = start.at_most_1_2;
        if (at_most_1_2_) SSL_set_max_proto_version(connection_.get(), TLS1_2_VERSION);
        if (!start.session) return;
        offered_ = true;
        SSL_set_session(connection_.get(), start.session.get());
    }

    // True for a handshake that offers only TLS 1.2 and has no session. A failure may then be due to the version alone.
    [[nodiscard]] bool is_first_with_1_2() const { return at_most_1_2_ && !offered_ && !shaken_; }

    // This says nothing about the health of the server. The next run offers all versions.
    [[nodiscard]] Verdict not_with_1_2() const {
        ERR_clear_error();
        plan_.sessions.refuse_1_2(target_);
        return Verdict::skipped("not checked: no TLS 1.2 handshake; the next check offers all versions");
    }

    [[nodiscard]] static bool is_refused_version() {
        const auto reason = ERR_GET_REASON(ERR_peek_error());
        return reason == SSL_R_TLSV1_ALERT_PROTOCOL_VERSION || reason == SSL_R_SSLV3_ALERT_HANDSHAKE_FAILURE ||
               reason == SSL_R_TLSV1_ALERT_INSUFFICIENT_SECURITY;
    }

    [[nodiscard]] std::optional<Verdict> evaluate_certificate() const {
        const auto days = not_after_ ? days_until(*not_after_) : 0;
        if (plan_.verify) {
            const auto result = SSL_get_verify_result(connection_.get());
            if (days < 0) return Verdict::bad(fmt::format("certificate expired {} ago", count_days(-days)));
            if (result == X509_V_ERR_HOSTNAME_MISMATCH || result == X509_V_ERR_IP_ADDRESS_MISMATCH)
                return Verdict::bad("certificate is not for " +
                                    (plan_.name.empty() ? to_string(target_.address) : excerpt(plan_.name)));
            if (result != X509_V_OK)
                return Verdict::bad(std::string("certificate not trusted: ") + X509_verify_cert_error_string(result));
        }

        if (days < plan_.min_days)
            return Verdict::bad(
                fmt::format("certificate expires in {}, expected at least {}", count_days(days), plan_.min_days));
        return std::nullopt;
    }

    [[nodiscard]] std::optional<Verdict> evaluate_protocol() const {
        if (!plan_.alpn_required) return std::nullopt;
        const std::uint8_t* chosen = nullptr;
        unsigned size = 0;
        SSL_get0_alpn_selected(connection_.get(), &chosen, &size);
        if (size != 0) return std::nullopt;
        return Verdict::bad("expected ALPN " + plan_.alpn + ", the server chose none");
    }

    std::optional<Verdict> read_plain() {
        std::array<std::uint8_t, 4096> plain;
        for (;;) {
            ERR_clear_error();
            const int size = SSL_read(connection_.get(), plain.data(), static_cast<int>(plain.size()));
            if (size <= 0) {
                const auto error = SSL_get_error(connection_.get(), size);
                if (error == SSL_ERROR_WANT_READ) return std::nullopt;
                if (error == SSL_ERROR_ZERO_RETURN) return with_days(inner_->on_eof(inside({true, 0, {}})));
                return with_days(Verdict::bad("TLS broken off: " + last_tls_error()));
            }

            received_ += static_cast<std::uint64_t>(size);
            if (auto verdict = apply(inner_->on_data(std::span(plain).first(static_cast<std::size_t>(size)))))
                return verdict;
        }
    }

    std::optional<Verdict> apply(Step step) {
        encrypt(step.output);
        if (step.verdict) return with_days(*std::move(step.verdict));
        return std::nullopt;
    }

    Step step(std::optional<Verdict> verdict) { return {take_output(), std::move(verdict)}; }

    void encrypt(std::string_view plain) {
        if (!plain.empty()) SSL_write(connection_.get(), plain.data(), static_cast<int>(plain.size()));
    }

    // Returns the records for the server. They are valid until the next call.
    std::string_view take_output() {
        output_.resize(static_cast<std::size_t>(BIO_ctrl_pending(to_server_)));
        if (!output_.empty()) BIO_read(to_server_, output_.data(), static_cast<int>(output_.size()));
        return output_;
    }

    [[nodiscard]] Verdict with_days(Verdict verdict) const {
        if (!not_after_) return verdict;

        verdict.certificate_days = days_until(*not_after_);
        verdict.certificate_expires_soon = lvs::tls::expires_soon(not_before_, *not_after_, wall_clock());
        return verdict;
    }
    [[nodiscard]] Progress inside(const Progress& outside) const { return {true, received_, outside.timeout}; }

    const TlsPlan& plan_;
    Endpoint target_;
    std::uint64_t seed_;
    TlsConnection connection_;
    BIO* from_server_ = nullptr;
    BIO* to_server_ = nullptr;
    std::unique_ptr<Probe> inner_;
    std::string output_;
    TlsSession ticket_;
    std::time_t not_before_ = 0;
    std::optional<std::time_t> not_after_;  // when the server's certificate expires
    std::uint64_t received_ = 0;            // decrypted bytes
    bool offered_ = false;
    bool at_most_1_2_ = false;
    bool shaken_ = false;
    bool trusted_ = false;
};

std::unique_ptr<Probe> TlsPlan::start(const Endpoint& target, std::uint64_t seed) const {
    if (system_store) tls::trust_system(context.get());
    return std::make_unique<TlsProbe>(*this, target, seed);
}

// Processors have instructions for SHA-256, and that saves a tenth of the cost of a resumed handshake. The other
// default ciphers follow. OpenSSL ignores the word DEFAULT unless it is the first in the list.
void prefer_cheap_ciphers(SSL_CTX* context) {
    LVS_ASSERT(SSL_CTX_set_cipher_list(context, "ECDHE+AES128+AESGCM:ALL:!COMPLEMENTOFDEFAULT:!eNULL") == 1);
    LVS_ASSERT(SSL_CTX_set_ciphersuites(
                   context, "TLS_AES_128_GCM_SHA256:TLS_AES_256_GCM_SHA384:TLS_CHACHA20_POLY1305_SHA256") == 1);
}

Result<void> offer_protocols(SSL_CTX* context, const std::vector<std::string>& alpn) {
    std::string list;
    for (const auto& protocol : alpn) {
        if (protocol.empty() || protocol.size() > 255)
            return fail(std::errc::invalid_argument, "alpn: a protocol has 1 to 255 bytes");
        list += static_cast<char>(protocol.size());
        list += protocol;
    }

    const auto bytes = as_bytes(list);
    if (!list.empty() && SSL_CTX_set_alpn_protos(context, bytes.data(), static_cast<unsigned>(bytes.size())) != 0)
        return fail(std::errc::invalid_argument, "alpn: too many protocols");
    return {};
}

Result<TlsContext> make_context(const Params& params, const TlsUse& use) {
    const tls::ClientFiles files{file_in(params, "ca"), file_in(params, "certificate"), file_in(params, "key")};
    if (files.key.text && !files.certificate.text) return fail(std::errc::invalid_argument, "key needs certificate");

    auto context = tls::client_context(files);
    if (!context) return context;
    prefer_cheap_ciphers(context->get());
    if (auto offered = offer_protocols(context->get(), use.alpn); !offered) return std::unexpected(offered.error());

    // With IPVS no client would notice a revocation list that has expired, so it must not take all servers down.
    if (!params.contains(model::kIsProxied))
        X509_VERIFY_PARAM_clear_flags(X509_STORE_get0_param(SSL_CTX_get_cert_store(context->get())),
                                      X509_V_FLAG_CRL_CHECK);
    return context;
}

std::string in_a_list(const std::vector<std::string>& names) {
    std::string out;
    for (const auto& name : names)
        out += (out.empty() ? "" : " or ") + excerpt(name);
    return out;
}

}  // namespace

const KeySpec kTlsKey{
    .key = "tls",
    .type = ValueType::boolean,
    .fallback = "false",
    .doc = "Whether to use TLS from the first byte. Behind lvsd-proxy the default follows `server_tls`.",
    .example = "true",
    .is_left_unset = true};

std::span<const KeySpec> tls_keys() {
    return kTlsKeys;
}

Result<void> refuse_tls_keys(const Params& params, std::string_view wanted) {
    for (const auto* const key : {"server_name", "ca", "certificate", "key"})
        if (params.contains(key)) return fail(std::errc::invalid_argument, fmt::format("{} needs {}", key, wanted));
    return {};
}

std::string name_of_host(const std::string& host) {
    if (IpAddress::parse(host) || parse_endpoint(host) || host.starts_with('[')) return "";
    return host.substr(0, host.find(':'));
}

FileText file_in(const Params& params, std::string_view key) {
    if (const auto* text = param<std::string>(params, key)) return {"", std::make_shared<const std::string>(*text)};
    return value_or<FileText>(params, key, {});
}

Result<PlanPtr> with_tls(PlanPtr inner, const Params& params, const TlsUse& use) {
    auto context = make_context(params, use);
    if (!context) return std::unexpected(context.error());

    auto plan = std::make_shared<TlsPlan>();
    plan->inner = std::move(inner);
    plan->context = *std::move(context);
    plan->verify = value_or<bool>(params, "verify", true);
    plan->verifies_name = !params.contains(model::kAnyName);
    plan->is_proxied = params.contains(model::kIsProxied);
    plan->name = value_or<std::string>(params, "server_name", use.default_name);
    plan->min_days = value_or<std::int64_t>(params, "min_days", 0);
    if (!plan->verify && plan->min_days == 0) plan->min_days = std::numeric_limits<std::int32_t>::min();
    plan->system_store = plan->verify && !params.contains("ca");
    plan->alpn_required = use.alpn_required;
    plan->alpn = in_a_list(use.alpn);
    plan->resume = value_or<bool>(params, "resume", true);

    if (plan->name.size() > 255 || as_reason(plan->name) != plan->name)
        return fail(std::errc::invalid_argument, "server_name must be a host name");
    if (plan->resume) {
        SSL_CTX_set_session_cache_mode(plan->context.get(), SSL_SESS_CACHE_CLIENT | SSL_SESS_CACHE_NO_INTERNAL);
        SSL_CTX_sess_set_new_cb(plan->context.get(), TlsProbe::on_new_session);
    }
    return plan;
}

}  // namespace lvs::checkers
