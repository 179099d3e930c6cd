// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/api/dbus/io/arguments.hpp"

#include <algorithm>
#include <cstring>
#include <set>
#include <utility>

namespace lvs::dbus {
namespace {

// Reads a variant with the D-Bus type `type`, whose C++ type is T. Returns nothing if the number is negative.
template <class T>
std::optional<std::uint64_t> read_unsigned_as(sd_bus_message* call, const char* type) {
    T value = 0;
    if (sd_bus_message_read(call, "v", type, &value) <= 0 || !std::in_range<std::uint64_t>(value)) return std::nullopt;
    return static_cast<std::uint64_t>(value);
}

// Reads a variant with an integer of any type, because Python and gdbus send a plain number as `i`. Returns nothing
// for other types and for a negative number.
std::optional<std::uint64_t> read_unsigned(sd_bus_message* call) {
    const char* type = nullptr;
    if (sd_bus_message_peek_type(call, nullptr, &type) <= 0 || type == nullptr) return std::nullopt;

    switch (type[0]) {
        case 'y':
            return read_unsigned_as<std::uint8_t>(call, type);
        case 'n':
            return read_unsigned_as<std::int16_t>(call, type);
        case 'q':
            return read_unsigned_as<std::uint16_t>(call, type);
        case 'i':
            return read_unsigned_as<std::int32_t>(call, type);
        case 'u':
            return read_unsigned_as<std::uint32_t>(call, type);
        case 'x':
            return read_unsigned_as<std::int64_t>(call, type);
        case 't':
            return read_unsigned_as<std::uint64_t>(call, type);
        default:
            return std::nullopt;
    }
}

}  // namespace

void Arguments::refuse(std::string why) {
    if (!error_) error_ = std::move(why);
}

bool Arguments::check(int result) {
    if (result < 0) refuse("the arguments are no valid D-Bus");
    return result > 0;
}

std::string Arguments::text() {
    return bounded(long_text());
}

std::string Arguments::long_text() {
    const char* value = nullptr;
    return check(sd_bus_message_read(call_, "s", &value)) ? value : "";
}

// Errors and the questions to polkit repeat a text, and a bus drops the sender of a message that is too large.
std::string Arguments::bounded(std::string_view value) {
    constexpr std::size_t kMaxText = 65'536;
    if (value.size() <= kMaxText) return std::string(value);
    refuse(fmt::format("a text has {} bytes; expected at most {}", value.size(), kMaxText));
    return {};
}

std::uint32_t Arguments::number() {
    std::uint32_t value = 0;
    check(sd_bus_message_read(call_, "u", &value));
    return value;
}

void Arguments::read_options(const std::vector<Option>& known) {
    std::vector<std::string_view> names;
    for (const auto& option : known)
        names.push_back(option.name);

    std::set<std::string> given;
    check(sd_bus_message_enter_container(call_, 'a', "{sv}"));
    while (!error_ && check(sd_bus_message_enter_container(call_, 'e', "sv"))) {
        const auto name = text();
        const auto option = std::ranges::find(known, name, &Option::name);
        if (option == known.end()) {
            refuse(fmt::format("there is no option {}; expected one of {}", name, fmt::join(names, ", ")));
            return;
        }
        if (!given.insert(name).second) {
            refuse(fmt::format("the option {} is given twice", name));
            return;
        }

        read_value(*option);
        check(sd_bus_message_exit_container(call_));
    }
}

void Arguments::read_files(model::DraftFiles& out) {
    if (sd_bus_message_enter_container(call_, 'v', "a(sayb)") <= 0) {
        refuse("the option files has a wrong type; expected a(sayb)");
        return;
    }

    check(sd_bus_message_enter_container(call_, 'a', "(sayb)"));
    while (!error_ && check(sd_bus_message_enter_container(call_, 'r', "sayb"))) {
        auto& file = out.emplace_back();
        file.path = text();

        const void* bytes = nullptr;
        std::size_t size = 0;
        if (check(sd_bus_message_read_array(call_, 'y', &bytes, &size)) && size != 0)
            file.text.assign(static_cast<const char*>(bytes), size);

        int is_restricted = 0;
        check(sd_bus_message_read(call_, "b", &is_restricted));
        file.is_restricted = is_restricted != 0;
        check(sd_bus_message_exit_container(call_));
    }
    check(sd_bus_message_exit_container(call_));
    check(sd_bus_message_exit_container(call_));
}

void Arguments::read_value(const Option& option) {
    const auto read = [&](const char* type, auto value) {
        if (sd_bus_message_read(call_, "v", type, &value) <= 0)
            refuse(fmt::format("the option {} has a wrong type; expected {}", option.name, type));
        return value;
    };
    const auto read_up_to = [&](std::uint64_t largest) {
        const auto value = read_unsigned(call_);
        if (!value || *value > largest)
            refuse(fmt::format("the option {} must be an integer from 0 to {}", option.name, largest));
        return value.value_or(0);
    };

    if (const auto* flag = std::get_if<bool*>(&option.value)) **flag = read("b", 0) != 0;
    if (const auto* string = std::get_if<std::string*>(&option.value)) **string = bounded(read("s", ""));
    if (const auto* count = std::get_if<std::optional<std::uint32_t>*>(&option.value))
        **count = static_cast<std::uint32_t>(read_up_to(UINT32_MAX));
    if (const auto* files = std::get_if<model::DraftFiles*>(&option.value)) read_files(**files);
    if (const auto* span = std::get_if<Duration*>(&option.value)) {
        constexpr std::uint64_t kLongest = 50ULL * 365 * 86'400 * 1'000'000;  // its end must fit into a Time
        const auto us = read_up_to(UINT64_MAX);
        if (us > kLongest)
            refuse(fmt::format("the option {} is at most 50 years; 0 means never", option.name));
        else
            **span = std::chrono::microseconds(us);
    }
}

bool arguments_fit(sd_bus_message* call, std::size_t limit) {
    constexpr std::size_t kValueBytes = 256;  // more than any number or signature has, so that few values are read
    std::size_t size = 0;

    int r = sd_bus_message_rewind(call, 1);
    while (r >= 0 && size <= limit) {
        if (sd_bus_message_at_end(call, 1) > 0) return true;

        char type = 0;
        const char* contents = nullptr;
        if (sd_bus_message_peek_type(call, &type, &contents) < 0) return false;

        const char* text = "";
        if (type == 0) {
            r = sd_bus_message_exit_container(call);
        } else if (contents != nullptr) {
            r = sd_bus_message_enter_container(call, type, contents);
        } else if (type == 's' || type == 'o') {
            r = sd_bus_message_read_basic(call, type, &text);
        } else {
            r = sd_bus_message_read_basic(call, type, nullptr);
        }
        size += kValueBytes + std::strlen(text);
    }
    return false;
}

}  // namespace lvs::dbus
