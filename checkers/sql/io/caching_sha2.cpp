// SPDX-License-Identifier: GPL-2.0-or-later
#include "checkers/sql/io/caching_sha2.hpp"

#include <mysql.h>
#include <mysql/plugin_auth.h>

#include <cstring>
#include <string>
#include <utility>

namespace lvs::checkers::sql {
namespace {

using Authenticate = int (*)(MYSQL_PLUGIN_VIO*, MYSQL*);

struct LoginPlugin {  // as in mysql/client_plugin.h, which needs a header that Debian 12 lacks
    st_mysql_client_plugin header;
    Authenticate authenticate;
};

constexpr const char* kWasAsked = "was_asked";  // the key of the handle's user data
Authenticate wrapped_method = nullptr;

struct PluginChannel : MYSQL_PLUGIN_VIO {
    MYSQL_PLUGIN_VIO* inner;
    MYSQL* handle;
    bool* was_asked;
};

int read_for_plugin(MYSQL_PLUGIN_VIO* vio, unsigned char** packet) {
    auto* inner = static_cast<PluginChannel*>(vio)->inner;
    return inner->read_packet(inner, packet);
}

void describe_for_plugin(MYSQL_PLUGIN_VIO* vio, MYSQL_PLUGIN_VIO_INFO* info) {
    auto* inner = static_cast<PluginChannel*>(vio)->inner;
    inner->info(inner, info);
}

// The first packet is the hash. From then on, the plugin sees an empty password.
int write_for_plugin(MYSQL_PLUGIN_VIO* vio, const unsigned char* packet, int size) {
    const auto& channel = *static_cast<PluginChannel*>(vio);
    char* password = channel.handle->passwd;
    if (password == nullptr) return 1;
    *channel.was_asked = password[0] == '\0';
    std::memset(password, 0, std::strlen(password));
    return channel.inner->write_packet(channel.inner, packet, size);
}

int authenticate(MYSQL_PLUGIN_VIO* vio, MYSQL* handle) {
    void* was_asked = nullptr;
    mysql_get_optionv(handle, MARIADB_OPT_USERDATA, const_cast<char*>(kWasAsked), &was_asked);
    if (was_asked == nullptr) return wrapped_method(vio, handle);
    const std::string password = handle->passwd;
    PluginChannel channel{
        {read_for_plugin, write_for_plugin, describe_for_plugin}, vio, handle, static_cast<bool*>(was_asked)};
    const int result = wrapped_method(&channel, handle);
    // The server may switch to another method. After some errors the library has freed the password.
    if (handle->passwd != nullptr) password.copy(handle->passwd, password.size());
    return result;
}

}  // namespace

void wrap_caching_sha2(st_mysql_client_plugin& plugin) {
    wrapped_method = std::exchange(reinterpret_cast<LoginPlugin*>(&plugin)->authenticate, authenticate);
}

bool withhold_password(st_mysql& handle, bool& was_asked) {
    return mysql_optionsv(&handle, MARIADB_OPT_USERDATA, kWasAsked, &was_asked) == 0;
}

}  // namespace lvs::checkers::sql
