// SPDX-License-Identifier: GPL-2.0-or-later
//
// Any bytes as a request, a response and a chunked body: the end is found in the same place however the bytes are cut.
#include "lvsd/base/base.hpp"
#include "lvsd/proxy/http/http1.hpp"

namespace {

using namespace lvs::proxy::http;

void check_head(const Head& head, std::string_view bytes) {
    LVS_ASSERT(head.size <= bytes.size() && head.size <= kMaxHead && head.count <= kMaxFields);
    LVS_ASSERT(bytes.substr(0, head.size).ends_with("\r\n\r\n"));
    for (const auto& field : head.fields()) {
        LVS_ASSERT(!field.name.empty() && field.name.find_first_of(" \t\r\n:") == std::string_view::npos);
        LVS_ASSERT(field.value.find_first_of("\r\n") == std::string_view::npos);
    }
}

void check_body(std::string_view bytes) {
    Head head;
    head.framing = Framing::chunked;
    Body whole(head), cut(head);
    const auto end = whole.take(bytes);
    auto taken = cut.take(bytes.substr(0, bytes.size() / 2));
    if (taken == bytes.size() / 2) taken += cut.take(bytes.substr(taken));
    LVS_ASSERT(taken == end && whole.is_done() == cut.is_done() && whole.is_bad() == cut.is_bad());
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    const std::string_view bytes(reinterpret_cast<const char*>(data), size);
    static Request request;
    if (read_request(bytes, request) == 200) {
        check_head(request, bytes);
        LVS_ASSERT(request.target.starts_with('/') || request.target == "*");
        static Request again;
        LVS_ASSERT(read_request(bytes.substr(0, request.size), again) == 200 && again.size == request.size);
        LVS_ASSERT(read_request(bytes.substr(0, request.size - 1), again) == 0);
    }
    static Response response;
    if (read_response(bytes, "GET", response) == 200) check_head(response, bytes);
    check_body(bytes);
    return 0;
}
