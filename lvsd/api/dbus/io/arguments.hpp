// SPDX-License-Identifier: GPL-2.0-or-later
//
// Reads the arguments of a method in their order. sd-bus has checked the signature, but not the contents of the
// options. A bad argument sets error(), so check that after the last one. Private to lvs_dbus.
#pragma once

#include <fmt/format.h>
#include <systemd/sd-bus.h>

#include <vector>

#include "lvsd/api/dbus/command.hpp"

namespace lvs::dbus {

class Arguments {
public:
    struct Option {
        std::string_view name;
        // The D-Bus types are b, s, t (microseconds), u and a(sayb).
        // The value stays as it is if the caller omits the option.
        std::variant<bool*, std::string*, Duration*, std::optional<std::uint32_t>*, model::DraftFiles*> value;
    };

    explicit Arguments(sd_bus_message* call) : call_(call) {}

    // Reads the next argument as a string. If it is invalid or has more than 65,536 bytes, this sets error() and
    // returns an empty text.
    [[nodiscard]] std::string text();

    // Does the same for a text of any length. No error and no question to polkit may repeat it.
    [[nodiscard]] std::string long_text();

    // Reads the next argument as a `u`. If that fails, it sets error() and returns 0.
    [[nodiscard]] std::uint32_t number();

    // Reads an a{sv}, and stores each value where its entry of `known` points. A wrong type or range sets error(), and
    // so does a repeated name. An unknown name does too, because a misspelt `local` must not change all directors.
    void read_options(const std::vector<Option>& known);

    // Returns the value that `word` names. For an unknown word it sets error() and returns E{}. `name` is that of the
    // argument, for the error.
    template <model::Worded E>
    [[nodiscard]] E choice(std::string_view name, const std::string& word) {
        const auto value = model::from_word<E>(word);
        if (!value)
            refuse(fmt::format("there is no {} {}; expected one of {}", name, word, fmt::join(model::kTexts<E>, ", ")));
        return value.value_or(E{});
    }

    // Records `why` as the error of the call, unless it has one already.
    void refuse(std::string why);

    // Returns the text of the first error, or nothing if all arguments so far were valid.
    [[nodiscard]] const std::optional<std::string>& error() const { return error_; }

    [[nodiscard]] sd_bus_message* call() const { return call_; }

private:
    [[nodiscard]] std::string bounded(std::string_view value);
    void read_value(const Option& option);
    void read_files(model::DraftFiles& out);
    bool check(int result);  // the result of sd-bus; true: it has read something

    sd_bus_message* call_;
    std::optional<std::string> error_;
};

// Returns whether the arguments of `call` are valid and have at most about `limit` bytes, whatever its signature is.
// sd-bus does not tell the size of a message, so this reads the arguments up to the limit.
[[nodiscard]] bool arguments_fit(sd_bus_message* call, std::size_t limit);

}  // namespace lvs::dbus
