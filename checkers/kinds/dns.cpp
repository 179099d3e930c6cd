// SPDX-License-Identifier: GPL-2.0-or-later
//
// dns: sends a query. The server must answer with the expected response code and, if configured, the expected record.
// RFC 1035; over TCP, a length precedes each message.
#include <fmt/core.h>

#include <algorithm>
#include <array>

#include "checkers/kind.hpp"
#include "checkers/kinds/dns_message.hpp"
#include "checkers/reason.hpp"
#include "lvsd/base/text.hpp"

namespace lvs::checkers {

namespace {

constexpr std::array<std::string_view, 9> kTypes{"A", "AAAA", "CNAME", "MX", "NS", "PTR", "SOA", "SRV", "TXT"};
constexpr std::array<std::string_view, 6> kRcodes{"NOERROR", "FORMERR", "SERVFAIL", "NXDOMAIN", "NOTIMP", "REFUSED"};

constexpr std::array kDnsKeys{
    KeySpec{.key = "name",
            .shown_to = Audience::everybody,
            .required = true,
            .doc = "The domain name to query; \".\" is the root.",
            .example = "\"www.example.org\""},
    KeySpec{.key = "type",
            .type = ValueType::choice,
            .fallback = "A",
            .choices = kTypes,
            .doc = "The record type to query.",
            .example = "\"AAAA\""},
    kProtocolKey,
    KeySpec{.key = "rcode",
            .type = ValueType::choice,
            .fallback = "NOERROR",
            .choices = kRcodes,
            .doc = "The expected response code.",
            .example = "\"NXDOMAIN\""},
    KeySpec{
        .key = "answer",
        .shown_to = Audience::everybody,
        .doc =
            "A record that must be in the answer section: an address, a name, a text, or \"10 mail.example.org\" for "
            "MX. Without it, only the response code counts.",
        .example = "\"192.0.2.80\""},
};

struct DnsPlan final : Plan {
    std::string name;
    dns::RecordType type{};
    std::uint8_t rcode = 0;
    std::string answer;  // lower case, addresses in their usual form
    bool over_tcp = false;
    [[nodiscard]] Transport transport() const override { return over_tcp ? Transport::tcp : Transport::udp; }
    [[nodiscard]] std::unique_ptr<Probe> start(const Endpoint& target, std::uint64_t seed) const override;
};

class DnsProbe final : public Probe {
public:
    DnsProbe(const DnsPlan& plan, std::uint16_t id)
        : plan_(plan), query_(dns::encode_query(id, plan.name, plan.type).value_or(std::vector<std::uint8_t>())) {
        if (plan_.over_tcp) wire_ = {static_cast<char>(query_.size() >> 8U), static_cast<char>(query_.size() & 0xffU)};
        wire_.append(as_text(query_));
    }

    Step on_connected() override { return Step::send(wire_); }

    Step on_data(std::span<const std::uint8_t> bytes) override {
        if (!plan_.over_tcp) return on_message(bytes);

        stream_.insert(stream_.end(), bytes.begin(), bytes.end());
        while (stream_.size() >= 2) {
            const auto size = static_cast<std::size_t>(stream_[0] << 8U | stream_[1]);
            if (stream_.size() < size + 2) break;
            if (auto step = on_message(std::span(stream_).subspan(2, size)); step.verdict) return step;
            stream_.erase(stream_.begin(), stream_.begin() + static_cast<std::ptrdiff_t>(size + 2));
        }
        return Step::wait();
    }

    Verdict on_deadline(const Progress& progress) override {
        if (others_ == 0) return Probe::on_deadline(progress);
        return Verdict::bad(
            fmt::format("no response to the question in {}, {} to others", in_words(progress.timeout), others_));
    }

private:
    Step on_message(std::span<const std::uint8_t> bytes) {
        const auto parsed = dns::parse_answer(bytes, query_);
        switch (parsed.match) {
            case dns::Match::other:
                ++others_;
                return Step::wait();  // a late answer to an earlier query, or a forged one
            case dns::Match::broken:
                return Step::done(Verdict::bad("not a valid DNS response"));
            case dns::Match::answer:
                return Step::done(evaluate(parsed.answer));
        }
        return Step::wait();
    }

    [[nodiscard]] Verdict evaluate(const dns::Answer& answer) const {
        if (answer.rcode != plan_.rcode)
            return Verdict::bad(
                fmt::format("expected {}, got {}", dns::rcode_name(plan_.rcode), dns::rcode_name(answer.rcode)));
        if (plan_.answer.empty()) return Verdict::good("got " + dns::rcode_name(answer.rcode));

        const auto& records = answer.records;
        if (std::find(records.begin(), records.end(), plan_.answer) != records.end())
            return Verdict::good("got " + excerpt(plan_.answer));
        if (records.empty() || answer.is_truncated)
            return Verdict::bad(fmt::format("expected {}, got {}", excerpt(plan_.answer),
                                            answer.is_truncated ? "a truncated response" : "no such record"));
        return Verdict::bad(fmt::format("expected {}, got {}", excerpt(plan_.answer), excerpt(records.front())));
    }

    const DnsPlan& plan_;
    std::vector<std::uint8_t> query_;
    std::string wire_;
    std::vector<std::uint8_t> stream_;
    unsigned others_ = 0;
};

std::unique_ptr<Probe> DnsPlan::start(const Endpoint& /*target*/, std::uint64_t seed) const {
    return std::make_unique<DnsProbe>(*this, static_cast<std::uint16_t>(seed));
}

// Writes the expected record as parse_answer() writes records.
std::string usual_form(std::string text, dns::RecordType type) {
    if (type == dns::RecordType::txt) return text;
    if (const auto address = IpAddress::parse(text)) return to_string(*address);
    text = lower_case(std::move(text));
    if (text.ends_with('.')) text.pop_back();
    return text;
}

Result<PlanPtr> make_dns(const Params& params) {
    auto plan = std::make_shared<DnsPlan>();
    plan->name = value_or<std::string>(params, "name", "");
    const auto type = dns::parse_type(value_or<std::string>(params, "type", "A"));
    const auto rcode = dns::parse_rcode(value_or<std::string>(params, "rcode", "NOERROR"));
    if (!type || !rcode) return fail(std::errc::invalid_argument, "unknown DNS type or rcode");
    plan->type = *type;
    plan->rcode = *rcode;

    const auto transport = transport_in(params);
    if (!transport) return std::unexpected(transport.error());
    plan->over_tcp = *transport == Transport::tcp;

    plan->answer = usual_form(value_or<std::string>(params, "answer", ""), *type);
    if (plan->name.empty() || !dns::encode_query(0, plan->name, plan->type))
        return fail(std::errc::invalid_argument, "name must be a domain name, got " + excerpt(plan->name));
    if (plan->answer.size() > 1024) return fail(std::errc::invalid_argument, "answer has at most 1024 bytes");
    return plan;
}

}  // namespace

const Kind kDns{{.kind = "dns",
                 .doc = "Sends a DNS query. The server must answer with the expected response code and, with `answer`, "
                        "the expected record. The check ignores responses to other questions or with another id.",
                 .keys = kDnsKeys,
                 .speaks = speaks_protocol},
                make_dns};

}  // namespace lvs::checkers
