// SPDX-License-Identifier: GPL-2.0-or-later
//
// The AgentX subagent. net-snmp speaks the protocol, refuses Set, and connects again by itself.
#include <algorithm>
#include <vector>

#include "lvsd/tools/snmp/io/io.hpp"

// They need this order.
// clang-format off
#include <net-snmp/net-snmp-config.h>
#include <net-snmp/net-snmp-includes.h>
#include <net-snmp/agent/net-snmp-agent-includes.h>
#include <net-snmp/agent/agent_callbacks.h>
// clang-format on

namespace lvs::snmp {
namespace {

constexpr const char* kName = "lvsd-snmp";
constexpr int kReconnectSeconds = 2;
constexpr timeval kTrapInterval{0, 100'000};
constexpr int kTrapsAtOnce = 20;  // snmpd answers each one, and blocks if nobody reads the answers

struct Agent {
    Shared& shared;
    bool is_connected = false;
};

std::vector<oid> native(const Oid& name) {
    return {name.begin(), name.end()};
}

void assign(netsnmp_variable_list* variable, const Value& value) {
    const auto number = static_cast<long>(value.number);
    const counter64 wide{value.number >> 32U, value.number & UINT32_MAX};
    const oid zero[] = {0, 0};
    switch (value.type) {
        case Value::Type::integer:
            snmp_set_var_typed_integer(variable, ASN_INTEGER, number);
            break;
        case Value::Type::gauge:
            snmp_set_var_typed_integer(variable, ASN_GAUGE, number);
            break;
        case Value::Type::counter32:
            snmp_set_var_typed_integer(variable, ASN_COUNTER, number);
            break;
        case Value::Type::counter64:
            snmp_set_var_typed_value(variable, ASN_COUNTER64, &wide, sizeof wide);
            break;
        case Value::Type::octets:
            snmp_set_var_typed_value(variable, ASN_OCTET_STR, value.octets.data(), value.octets.size());
            break;
        case Value::Type::zero_oid:
            snmp_set_var_typed_value(variable, ASN_OBJECT_ID, zero, sizeof zero);
            break;
    }
}

int on_requests(netsnmp_mib_handler* handler, netsnmp_handler_registration*, netsnmp_agent_request_info* info,
                netsnmp_request_info* requests) {
    auto& shared = static_cast<Agent*>(handler->myvoid)->shared;
    const std::lock_guard lock(shared.mutex);

    for (auto* request = requests; request != nullptr; request = request->next) {
        auto* variable = request->requestvb;
        Oid asked;
        for (std::size_t i = 0; i < variable->name_length; ++i)
            asked.push_back(static_cast<std::uint32_t>(variable->name[i]));

        const bool is_get = info->mode == MODE_GET;
        const auto found = is_get || request->inclusive != 0
                               ? std::ranges::lower_bound(shared.objects, asked, {}, &Object::oid)
                               : std::ranges::upper_bound(shared.objects, asked, {}, &Object::oid);
        if (found != shared.objects.end() && (!is_get || found->oid == asked)) {
            snmp_set_var_objid(variable, native(found->oid).data(), found->oid.size());
            assign(variable, found->value);
        } else if (is_get) {
            netsnmp_set_request_error(info, request, SNMP_NOSUCHINSTANCE);
        }
    }
    return SNMP_ERR_NOERROR;
}

void send_trap(const Trap& trap) {
    const auto trap_oid = native({1, 3, 6, 1, 6, 3, 1, 1, 4, 1, 0});
    netsnmp_variable_list* list = nullptr;
    snmp_varlist_add_variable(&list, trap_oid.data(), trap_oid.size(), ASN_OBJECT_ID, native(trap.oid).data(),
                              trap.oid.size() * sizeof(oid));
    for (const auto& [name, value] : trap.objects)
        if (auto* added = snmp_varlist_add_variable(&list, native(name).data(), name.size(), ASN_NULL, nullptr, 0))
            assign(added, value);
    send_v2trap(list);
    snmp_free_varbind(list);
}

void on_timer(unsigned, void* argument) {
    auto& agent = *static_cast<Agent*>(argument);
    for (int i = 0; i < kTrapsAtOnce && agent.is_connected; ++i) {
        std::unique_lock lock(agent.shared.mutex);
        if (agent.shared.traps.empty()) return;
        const auto trap = agent.shared.traps.front();
        agent.shared.traps.pop_front();
        lock.unlock();
        send_trap(trap);
    }
}

int on_session(int, int what, void*, void* argument) {
    static_cast<Agent*>(argument)->is_connected = what == SNMPD_CALLBACK_INDEX_START;
    return SNMPERR_SUCCESS;
}

}  // namespace

void run_agent(Shared& shared, const std::string& address) {
    Agent agent{shared};
    snmp_enable_stderrlog();
    netsnmp_enable_subagent();

    for (const int option :
         {NETSNMP_DS_LIB_DONT_READ_CONFIGS, NETSNMP_DS_LIB_DONT_PERSIST_STATE, NETSNMP_DS_LIB_ALARM_DONT_USE_SIG})
        netsnmp_ds_set_boolean(NETSNMP_DS_LIBRARY_ID, option, 1);
    if (!address.empty()) netsnmp_ds_set_string(NETSNMP_DS_APPLICATION_ID, NETSNMP_DS_AGENT_X_SOCKET, address.c_str());
    for (const int what : {SNMPD_CALLBACK_INDEX_START, SNMPD_CALLBACK_INDEX_STOP})
        snmp_register_callback(SNMP_CALLBACK_APPLICATION, what, on_session, &agent);
    if (init_agent(kName) != 0) return;
    netsnmp_ds_set_int(NETSNMP_DS_APPLICATION_ID, NETSNMP_DS_AGENT_AGENTX_PING_INTERVAL, kReconnectSeconds);

    const auto root = native(keepalived());
    auto* registration =
        netsnmp_create_handler_registration(kName, on_requests, root.data(), root.size(), HANDLER_CAN_RONLY);
    if (registration == nullptr) return;
    registration->handler->myvoid = &agent;

    // This puts us behind a keepalived that still runs. snmpd refuses an equal priority.
    registration->priority = DEFAULT_MIB_PRIORITY + 1;
    if (netsnmp_register_handler(registration) != MIB_REGISTERED_OK) return;

    init_snmp(kName);  // it connects, or warns
    netsnmp_ds_set_boolean(NETSNMP_DS_APPLICATION_ID, NETSNMP_DS_AGENT_NO_CONNECTION_WARNINGS, 1);
    snmp_alarm_register_hr(kTrapInterval, SA_REPEAT, on_timer, &agent);
    for (;;)
        agent_check_and_process(1);
}

}  // namespace lvs::snmp
