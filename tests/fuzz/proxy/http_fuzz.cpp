// SPDX-License-Identifier: GPL-2.0-or-later
//
// Any bytes as requests and as responses: the messages are the same however the bytes are cut.
#include "lvsd/base/base.hpp"
#include "lvsd/net/http/http1_parser.hpp"

namespace {

using namespace lvs::http;

void add_fields(std::string& out, const Fields& fields) {
    for (const auto& field : fields.all()) {
        LVS_ASSERT(!field.name.empty() && field.name.find_first_of(" \t\r\n:") == std::string_view::npos);
        LVS_ASSERT(field.value.find_first_of("\r\n") == std::string_view::npos && field.known < Known::host);
    }
    fields.append_lines(out);
}

std::string read_all(Http1Parser::Reads reads, std::string_view text, std::size_t step) {
    Http1Parser parser(reads, {1024, 20});
    std::string out;
    for (std::size_t at = 0; at < text.size(); at += step)
        for (auto bytes = text.substr(at, step); const auto message = parser.next(bytes);) {
            if (const auto* data = std::get_if<Data>(&*message)) {
                out += data->bytes;
                continue;
            }
            out += std::to_string(message->index());
            if (const auto* trailers = std::get_if<Trailers>(&*message)) add_fields(out, trailers->fields);
            const auto* head = head_of(*message);
            if (head == nullptr) continue;
            LVS_ASSERT(head->status != 0 || head->target.starts_with('/') || head->target == "*");
            LVS_ASSERT(is_text(head->reason) && is_text(head->authority) && is_text(head->upgrade));
            add_fields(out, head->fields);
        }
    return out;
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    const std::string_view bytes(reinterpret_cast<const char*>(data), size);
    for (const auto reads : {Http1Parser::Reads::requests, Http1Parser::Reads::responses})
        LVS_ASSERT(read_all(reads, bytes, size + 1) == read_all(reads, bytes, 1 + size % 7));
    return 0;
}
