// SPDX-License-Identifier: GPL-2.0-or-later
//
// The messages between the daemon and its runner (lvsd/base/protocol.hpp).
//
//   daemon -> runner   Start (a program), Kill (it), Watch (a file), Unwatch (it)
//   runner -> daemon   Ended (of a program), FileRead (what a watched file holds now)
#pragma once

#include <cstdint>
#include <span>
#include <variant>
#include <vector>

#include "lvsd/base/protocol.hpp"
#include "lvsd/base/runner/command.hpp"

namespace lvs::runner::wire {

inline constexpr std::size_t kMaxPath = 4096;

struct Start {
    std::uint32_t job = 0;
    Command command;
    friend bool operator==(const Start&, const Start&) = default;
};
struct Kill {
    std::uint32_t job = 0;
    friend bool operator==(const Kill&, const Kill&) = default;
};
struct Watch {
    std::uint32_t watch = 0;
    std::string path;
    friend bool operator==(const Watch&, const Watch&) = default;
};
struct Unwatch {
    std::uint32_t watch = 0;
    friend bool operator==(const Unwatch&, const Unwatch&) = default;
};
using ToRunner = std::variant<Start, Kill, Watch, Unwatch>;

struct Ended {
    std::uint32_t job = 0;
    CommandEnd end;
    friend bool operator==(const Ended&, const Ended&) = default;
};
struct FileRead {
    std::uint32_t watch = 0;
    WatchedFile file;
    friend bool operator==(const FileRead&, const FileRead&) = default;
};
using FromRunner = std::variant<Ended, FileRead>;

struct Rules;
using Protocol = WorkerProtocol<ToRunner, FromRunner, Rules>;

}  // namespace lvs::runner::wire

extern template struct lvs::WorkerProtocol<lvs::runner::wire::ToRunner, lvs::runner::wire::FromRunner,
                                           lvs::runner::wire::Rules>;
