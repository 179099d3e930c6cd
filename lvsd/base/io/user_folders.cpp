// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/base/io/user_folders.hpp"

#include <fmt/core.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include <cerrno>
#include <cstdlib>
#include <optional>

#include "lvsd/base/io/fd.hpp"

namespace lvs {
namespace {

bool belongs_to_this_user(const std::string& path) {
    struct stat about {};
    return ::lstat(path.c_str(), &about) == 0 && about.st_uid == ::geteuid();
}

// After su(1) or setpriv(1), a variable can still name the folder of the former user.
std::optional<std::string> own_folder_in(const char* variable) {
    const char* value = std::getenv(variable);
    if (value == nullptr || value[0] != '/') return std::nullopt;

    const std::string folder = value;
    if (!belongs_to_this_user(folder + "/.")) return std::nullopt;
    return folder;
}

}  // namespace

std::string runtime_folder() {
    if (::geteuid() == 0) return "/run/lvsd";
    if (const auto session = own_folder_in("XDG_RUNTIME_DIR")) return *session + "/lvsd";
    return fmt::format("/tmp/lvsd-{}", ::geteuid());
}

Result<void> make_runtime_folder() {
    const auto folder = runtime_folder();
    const bool is_system = ::geteuid() == 0;
    const mode_t mode = is_system ? 0755 : 0700;
    if (::mkdir(folder.c_str(), mode) != 0 && errno != EEXIST) return fail_errno(errno, "create " + folder);

    if (is_system || belongs_to_this_user(folder)) return {};
    return fail(std::errc::permission_denied,
                folder + " belongs to another user; set XDG_RUNTIME_DIR to a folder of your own");
}

std::string default_socket() {
    return runtime_folder() + "/lvsd.sock";
}

std::string default_state_folder() {
    if (::geteuid() == 0) return kSystemStateFolder;
    if (const auto state = own_folder_in("XDG_STATE_HOME")) return *state + "/lvsd";
    if (const auto home = own_folder_in("HOME")) return *home + "/.local/state/lvsd";
    return runtime_folder() + "/state";
}

std::string find_socket() {
    const auto own = default_socket();
    const bool has_own_lvsd = own != kSystemSocket && belongs_to_this_user(runtime_folder()) && has_listener(own);
    return has_own_lvsd ? own : kSystemSocket;
}

bool has_listener(const std::string& path) {
    sockaddr_un address{.sun_family = AF_UNIX, .sun_path = {}};
    path.copy(address.sun_path, sizeof address.sun_path - 1);

    const Fd probe(::socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
    const bool is_connected = ::connect(probe.get(), reinterpret_cast<const sockaddr*>(&address), sizeof address) == 0;
    return is_connected || errno == EAGAIN;  // the listener's queue is full
}

}  // namespace lvs
