// SPDX-License-Identifier: GPL-2.0-or-later
//
// witness::Client without a director, for tests/netns/witness. Each line of the input is a request, and gets a line of JSON.
// The configuration is read again before each. At the end of the input the key is deleted.
//
//   witness_client LVSD_WITNESS CONFIG
//   REVISION [DIRECTOR ADDRESS...]
#include <boost/json/serialize.hpp>
#include <iostream>
#include <sstream>

#include "lvsd/base/io/runtime.hpp"
#include "lvsd/config/config.hpp"
#include "lvsd/failover/witness/io/client.hpp"
#include "lvsd/providers/dns.hpp"

namespace {

using namespace lvs;

// A write replaces the director's key as the last view had it.
witness::Request parse_request(const std::string& line, const witness::View& last) {
    std::istringstream words(line);
    witness::Request out;
    words >> out.revision;
    if (words >> out.own.director) out.put = witness::Record{.id = out.own, .name = "lb"};
    for (const auto& record : last.records)
        if (out.put && record.id == out.own) out.put->revision = record.revision;
    for (std::string address; words >> address;)
        out.put.value().addresses.insert(IpAddress::parse(address).value());
    return out;
}

boost::json::object to_json(const witness::View& view) {
    boost::json::object records;
    for (const auto& record : view.records) {
        auto& addresses = records[std::to_string(record.id.director)].emplace_array();
        for (const auto& address : record.addresses)
            addresses.emplace_back(to_string(address));
    }
    return {{"obstacle", view.obstacle}, {"has_put", view.has_put}, {"revision", view.revision}, {"records", records}};
}

// In lvsd the director looks the names up.
witness::HostAddresses hosts_of(const model::Witness& settings) {
    witness::HostAddresses hosts;
    for (const auto& url : settings.etcd) {
        const auto name = model::parse_etcd_url(url).value().host;
        if (!IpAddress::parse(name)) hosts[name] = providers::dns::parse_hosts(read_file("/etc/hosts").value())[name];
    }
    return hosts;
}

}  // namespace

int main(int argc, char** argv) {
    if (argc != 3) return 2;
    asio::io_context loop(1);
    witness::View last;
    witness::Client client(loop, argv[1], [&loop, &last](const witness::Answer& answer) {
        last = answer.view.value_or(last);
        std::cout << (answer.view ? boost::json::serialize(to_json(*answer.view))
                                  : boost::json::serialize(boost::json::string(answer.view.error())))
                  << std::endl;
        loop.stop();
    });
    std::uint64_t serial = 0;
    witness::KeyId own;
    for (std::string line; std::getline(std::cin, line);) {
        const auto settings = config::load(argv[2], {}).config.value();
        client.configure(settings.cluster.witness);
        client.set_hosts(hosts_of(settings.cluster.witness.value()));
        auto request = parse_request(line, last);
        if (request.put) own = request.own;
        request.own = own;
        request.serial = ++serial;
        if (request.put) request.put->ttl = settings.cluster.witness.value().ttl;
        client.send(request);
        loop.restart();
        loop.run();
    }
    client.stop(true);
}
