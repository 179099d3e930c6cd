// SPDX-License-Identifier: GPL-2.0-or-later
//
// The D-Bus type of each C++ type of the state, and the writer of its values. See api.md, "Properties". Private to
// lvs_dbus.
//
// D-Bus Specification 0.38, "Marshaling (Wire Format)".
#pragma once

#include <systemd/sd-bus.h>

#include <concepts>

#include "lvsd/status/field_table.hpp"

namespace lvs::dbus {

// Returns `span` in whole microseconds, or 0 if it is negative.
inline std::uint64_t microseconds(std::chrono::nanoseconds span) {
    const auto count = std::chrono::duration_cast<std::chrono::microseconds>(span).count();
    return count < 0 ? 0 : static_cast<std::uint64_t>(count);
}

template <class T>
concept Address = std::same_as<T, IpAddress> || std::same_as<T, Endpoint> || std::same_as<T, Prefix>;

// Returns the D-Bus signature of T. Enums and addresses are strings, and an optional is an array.
template <class T>
[[nodiscard]] std::string signature_of() {
    if constexpr (std::same_as<T, bool>)
        return "b";
    else if constexpr (std::unsigned_integral<T>)
        return sizeof(T) == 8 ? "t" : "u";
    else if constexpr (std::signed_integral<T>)
        return sizeof(T) == 8 ? "x" : "i";
    else if constexpr (std::same_as<T, status::WallTime>)
        return "t";
    else if constexpr (std::same_as<T, Duration>)
        return "x";
    else if constexpr (std::same_as<T, std::string> || std::is_enum_v<T> || Address<T>)
        return "s";
    else if constexpr (std::same_as<T, status::NamedCounters>)
        return "a{st}";
    else if constexpr (status::HasFields<T>)
        return "a{sv}";
    else  // a list, or an optional: D-Bus has no null
        return std::string("a").append(signature_of<typename T::value_type>());
}

// Returns signature_of<T>() as a text that lives as long as the process.
template <class T>
[[nodiscard]] const char* signature() {
    static const auto text = signature_of<T>();
    return text.c_str();
}

// Appends values to a message, and counts their bytes. Without a message it only counts.
class ValueWriter {
public:
    explicit ValueWriter(sd_bus_message* message = nullptr) : message_(message) {}

    // Returns the first error of sd-bus as a negative errno, or a number from 0 up if there was none. After an error
    // the writer appends nothing more, but it still counts.
    [[nodiscard]] int result() const { return result_; }

    // Returns the bytes of all values so far in the wire format, including their padding.
    [[nodiscard]] std::size_t size() const { return size_; }

    // Appends a number or a bool as it is, an enum or an address as text, and a struct as an a{sv} of its fields.
    template <class T>
    void write(const T& value) {
        if constexpr (std::integral<T> && sizeof(T) == 8) {
            number(*signature<T>(), value);
        } else if constexpr (std::integral<T>) {
            number(*signature<T>(), static_cast<std::uint32_t>(value));
        } else if constexpr (std::is_enum_v<T>) {
            text(status::word(value));
        } else if constexpr (Address<T>) {
            text(to_string(value));
        } else {
            open_array("{sv}");
            fields(*this, value);
            close();
        }
    }
    template <class T>
    void write(const std::vector<T>& list) {
        open_array(signature<T>());
        for (const auto& item : list)
            write(item);
        close();
    }

    // Appends an array with one element, or an empty array if `value` is absent.
    template <class T>
    void write(const std::optional<T>& value) {
        open_array(signature<T>());
        if (value) write(*value);
        close();
    }
    void write(const status::NamedCounters& counters) {
        open_array("{st}");
        for (const auto& [name, count] : counters) {
            open_entry(name, "st");
            write(count);
            close();
        }
        close();
    }

    // Appends the text, after it has made it valid UTF-8.
    void write(const std::string& value) { text(value); }

    // Appends the microseconds since the epoch, or 0 for an earlier time.
    void write(status::WallTime value) { write(microseconds(value.time_since_epoch())); }

    // Appends the duration in microseconds, as a signed number.
    void write(Duration value) { write(value / std::chrono::microseconds(1)); }

    // The visitor of status/fields.hpp: writes one entry of an a{sv}.
    template <class T>
    void operator()(std::string_view name, const T& member, const status::FieldOptions& = {}) {
        open_entry(name, "sv");
        size_ += std::string_view(signature<T>()).size() + 2;
        open('v', signature<T>());
        write(member);
        close();
        close();
    }

private:
    [[nodiscard]] bool appends() const { return message_ != nullptr && result_ >= 0; }
    void align(std::size_t bytes) { size_ = (size_ + bytes - 1) / bytes * bytes; }

    template <class T>
    void number(char type, T value) {
        align(sizeof(T));
        size_ += sizeof(T);
        if (appends()) result_ = sd_bus_message_append_basic(message_, type, &value);
    }
    void text(std::string_view value) {
        const auto utf8 = status::to_utf8(value);
        align(4);
        size_ += 4 + utf8.size() + 1;
        if (appends()) result_ = sd_bus_message_append_basic(message_, 's', utf8.c_str());
    }
    void open_array(const char* item) {
        align(4);
        size_ += 4;
        if (*item == '{' || *item == 't' || *item == 'x') align(8);
        open('a', item);
    }
    void open_entry(std::string_view key, const char* contents) {
        align(8);
        open('e', contents);
        text(key);
    }
    void open(char type, const char* contents) {
        if (appends()) result_ = sd_bus_message_open_container(message_, type, contents);
    }
    void close() {
        if (appends()) result_ = sd_bus_message_close_container(message_);
    }

    sd_bus_message* message_;
    int result_ = 0;
    std::size_t size_ = 0;
};

}  // namespace lvs::dbus
