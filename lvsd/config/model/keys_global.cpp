// SPDX-License-Identifier: GPL-2.0-or-later
//
// The keys of [global], [notify], [metrics], [acme], [cluster.witness] and [provider.NAME].
#include "lvsd/config/model/keys.hpp"

namespace lvs::model {
namespace {

constexpr std::array<std::string_view, 31> kEvents{"start",
                                                   "stop",
                                                   "reload",
                                                   "reload-refused",
                                                   "vrrp-state",
                                                   "vrrp-problem",
                                                   "service-state",
                                                   "server-state",
                                                   "check-state",
                                                   "worker-lost",
                                                   "worker-ready",
                                                   "ipvs-applied",
                                                   "ipvs-failed",
                                                   "ipvs-drift",
                                                   "override-changed",
                                                   "service-quorum",
                                                   "service-panic",
                                                   "ipvs-setting",
                                                   "ipvs-full",
                                                   "peer-state",
                                                   "two-masters",
                                                   "peer-config",
                                                   "tracker-state",
                                                   "self-check",
                                                   "address-conflict",
                                                   "ipvs-taken-over",
                                                   "announcement",
                                                   "caught-up",
                                                   "certificate-renewed",
                                                   "certificate-failed",
                                                   "alert"};

constexpr std::array kGlobal{
    with_impact(
        Impact::none,
        member<&Global::on_stop>(
            {.key = "on_stop",
             .doc = "Whether lvsd removes its IPVS entries when it stops. With `keep` the kernel goes on balancing "
                    "over the servers that were up last, and lvsd takes the entries over at its next start.",
             .example = R"("keep")"})),
    with_impact(Impact::none,
                member<&Global::reconcile_interval>(
                    {.key = "reconcile_interval",
                     .min = kSecond,
                     .max = 3600 * kSecond,
                     .doc = "How often lvsd compares the kernel's IPVS table with the configuration and repairs it.",
                     .example = R"("30s")"})),
    member<&Global::checker_user>({.key = "checker_user",
                                   .shown_to = Audience::everybody,
                                   .min = 1,
                                   .max = 32,
                                   .doc = "The unprivileged user the health checks run as. If this user does not "
                                          "exist, they run as the user nobody.",
                                   .example = R"("lvsd-check")",
                                   .chars = "A-Za-z0-9._-"}),
    with_impact(Impact::none,
                member<&Global::checker_workers>(
                    {.key = "checker_workers",
                     .min = 1,
                     .max = 16,
                     .doc = "The number of processes that run the checks. One is enough for tens of thousands of "
                            "checks. More processes use more processors, and if one fails, only its own checks are "
                            "affected. Changing the number restarts the processes; servers keep their state.",
                     .example = "2"})),
    with_impact(
        Impact::none,
        local(at_restart(brief(member<&Global::workers>(
            {.key = "workers",
             .min = 0,
             .max = 64,
             .doc = "The number of processes of lvsd-proxy. With 0, lvsd starts one for each processor that its CPU "
                    "affinity and the CPU quota of its cgroup allow, but at most 16. A new value takes effect at the "
                    "next restart of lvsd, after which the old processes finish their connections.",
             .example = "4"}))))),
    member<&Global::check_mark>(
        {.key = "check_mark",
         .min = 1,
         .max = 4'000'000'000,
         .doc = "The first of 1048576 firewall marks that are reserved for checks with `via = \"service\"`. Each "
                "server that is checked this way needs a mark of its own. lvsd also adds such checks by itself, so no "
                "other program may use these marks.",
         .example = "33554432"}),
    with_impact(
        Impact::none,
        member<&Global::max_removed_percent>(
            {.key = "max_removed_percent",
             .min = 0,
             .max = 100,
             .doc =
                 "lvsd refuses a reload that removes more than this percentage of the servers or of a master's virtual "
                 "addresses, and more than three. It also refuses the other losses that lvsctl(1) lists, such as the "
                 "last server of a service. `lvsctl apply --force` overrides that. With 100 lvsd refuses none.",
             .example = "20"})),
    with_impact(Impact::none,
                member<&Global::garp_rate>({.key = "garp_rate",
                                            .min = 1,
                                            .max = 10'000'000,
                                            .doc = "The maximum number of gratuitous ARP packets and unsolicited "
                                                   "neighbour advertisements per second and interface.",
                                            .example = "20000"})),
    with_impact(Impact::none, member<&Global::garp_burst>({.key = "garp_burst",
                                                           .min = 1,
                                                           .max = 1'000'000,
                                                           .doc = "The maximum number of such packets in one burst.",
                                                           .example = "500"})),
    member<&Global::script_sandbox>(
        {.key = "script_sandbox",
         .doc = "With `false`, the programs of routers, services, trackers, checks and [notify] run as under "
                "keepalived: outside the sandbox of the systemd unit, and with the environment of the service. Their "
                "background jobs go on. See LIMITS OF PROGRAMS.",
         .example = "false"}),
    member<&Global::track_self_check>(
        {.key = "track_self_check",
         .doc = "Whether another director takes over while this one cannot balance traffic: IPVS is missing or refuses "
                "the table, the kernel does not forward packets although a service uses NAT, the health checks cannot "
                "run, or lvsd-proxy cannot listen, has no usable certificate for a service or does not keep running. "
                "The priority of the virtual routers is then below 10, unless it is 255. If no director can, one of "
                "them still has the addresses. Without virtual services this has no effect.",
         .example = "false"}),
    member<&Global::expire_nodest_conn>(
        {.key = "expire_nodest_conn",
         .doc = "Controls new connections from a client port whose earlier connection went to a removed server or to "
                "one with weight 0. With `true` they go to a server that is up, and connections to removed servers "
                "end. With `false` they go to the old server while the kernel remembers it. While there are services, "
                "lvsd keeps the sysctl net.ipv4.vs.expire_nodest_conn at this value. If lvsd removes its entries when "
                "it stops, it restores the earlier value.",
         .example = "false"}),
    member<&Global::expire_quiescent_template>(
        {.key = "expire_quiescent_template",
         .doc =
             "With `true`, a client with `persistence` loses its server as soon as that gets no new clients, as in a "
             "drain. Its open connections stay there, so its session is split. lvsd sets "
             "net.ipv4.vs.expire_quiescent_template in the same way as `expire_nodest_conn`.",
         .example = "true"}),
    with_impact(
        Impact::none,
        member<&Global::restart_lease>(
            {.key = "restart_lease",
             .min = 0,
             .max = 3600 * kSecond,
             .doc = "If lvsd restarts or crashes, this director keeps its virtual and announced addresses for this "
                    "time, and the kernel goes on balancing. If lvsd has not started again by then, another director "
                    "takes over. With lvsd's module a master also keeps its role while lvsd stalls for this time. With "
                    "\"0s\" another director takes over at once. Services with `routes` are not served meanwhile, so "
                    "with them another director takes over after `proxy_restart_lease` at the latest.",
             .example = R"("3s")"})),
    with_impact(Impact::none,
                member<&Global::proxy_restart_lease>(
                    {.key = "proxy_restart_lease",
                     .min = 0,
                     .max = 3600 * kSecond,
                     .doc = "New clients of lvsd-proxy wait while lvsd restarts. If the next lvsd has not read its "
                            "files within this time, another director takes over, which breaks the connections of the "
                            "proxy. Raise it, and `restart_lease`, if lvsd starts slowly.",
                     .example = R"("8s")"})),
    with_impact(Impact::none,
                member<&Global::expire_addresses>(
                    {.key = "expire_addresses",
                     .doc = "Whether the virtual addresses have a lifetime of 15 s, which lvsd renews every 5 s. The "
                            "kernel then removes them if all processes of lvsd are killed. `supervised` means only "
                            "under lvsd-init: in a container, with --supervise, and with `lvsd run`. With a witness "
                            "the addresses always expire, and sooner. Without one, those with `dad` never do.",
                     .example = R"("never")"})),
};

constexpr std::array kNotify{
    local(member<&Notify::command>(
        {.key = "command",
         .min = 1,
         .max = 64,
         .doc = "The program that runs for every event in `events`: its absolute path and its arguments. lvsd uses no "
                "shell. The environment of the program describes the event, see NOTIFY SCRIPTS.",
         .example = R"(["/usr/local/bin/tell-the-team", "lvsd"])"})),
    member<&Notify::events>(
        {.key = "events",
         .min = 1,
         .max = kEvents.size(),
         .choices = kEvents,
         .doc = "The events that run programs. This also applies to `notify` of routers and services.",
         .example = R"(["vrrp-state", "service-state"])"}),
    member<&Notify::user>(
        {.key = "user",
         .shown_to = Audience::everybody,
         .min = 1,
         .max = 32,
         .doc = "The user the programs run as. If this user does not exist, they run as the user nobody.",
         .example = R"("root")",
         .chars = "A-Za-z0-9._-"}),
    member<&Notify::timeout>({.key = "timeout",
                              .min = 100 * kMs,
                              .max = 3600 * kSecond,
                              .doc = "lvsd kills a program that runs longer than this, and everything it started. "
                                     "With `script_sandbox = false` it only reports such a program.",
                              .example = R"("30s")"}),
};

constexpr std::size_t kMaxSocketPath = 107;  // unix(7)

constexpr std::array kMetrics{
    local(plain_key(
        {.key = "listen",
         .shown_to = Audience::everybody,
         .type = ValueType::string,
         .min = 1,
         .max = kMaxSocketPath,
         .doc = "Where lvsd serves metrics for Prometheus, over HTTP at /metrics: an address with a port, or the "
                "absolute path of a unix socket. For a scraper on another machine use an address that stays on this "
                "director. Everybody who can connect can read the metrics.",
         .example = R"("127.0.0.1:9107")",
         .otherwise = "off"})),
    member<&Metrics::has_page>(
        {.key = "page",
         .doc = "Whether `listen` also serves a status page at /: that of Cockpit, without buttons and without the "
                "timeline. It has no login. Everybody who can connect sees what `lvsctl status` shows to any user.",
         .example = "true"}),
    member<&Metrics::hosts>(
        {.key = "hosts",
         .shown_to = Audience::everybody,
         .min = 1,
         .max = 64,
         .doc = "Further host names under which a browser may open the page and the metrics. IP addresses, localhost, "
                "the name of this machine and its aliases in /etc/hosts always work. Other names are refused, so that "
                "a foreign site cannot read the status through your browser. Prometheus may use any name.",
         .example = R"(["lb.example.org"])",
         .otherwise = "none"}),
    at_restart(member<&Metrics::server_traffic>(
        {.key = "server_traffic",
         .doc = "Whether the metrics and the D-Bus objects have the packets, bytes and connections of each real "
                "server. With thousands of servers, `false` makes them much smaller. The traffic of the virtual "
                "services is always there. A change takes effect at the next start of lvsd.",
         .example = "false"})),
};

constexpr std::array<std::string_view, 2> kChallenges{"http-01", "dns-01"};

constexpr std::array kAcme{
    member<&Acme::accept_terms>({.key = "accept_terms",
                                 .doc = "Whether you accept the terms of service of the certificate authority. A "
                                        "service with `acme` needs `true`.",
                                 .example = "true"}),
    member<&Acme::email>({.key = "email",
                          .shown_to = Audience::everybody,
                          .min = 3,
                          .max = 254,
                          .doc = "The address at which the certificate authority can reach you.",
                          .example = R"("admin@example.org")",
                          .chars = "A-Za-z0-9._@+-"}),
    member<&Acme::directory>(
        {.key = "directory",
         .shown_to = Audience::everybody,
         .min = 9,
         .max = 1024,
         .doc = "The URL of the ACME directory of the certificate authority. The default is that of Let's Encrypt. "
                "After a change lvsd orders all certificates again.",
         .example = R"("https://acme-staging-v02.api.letsencrypt.org/directory")"}),
    member<&Acme::ca_file>(
        {.key = "ca_file",
         .shown_to = Audience::everybody,
         .min = 1,
         .max = 1024,
         .doc = "For a private certificate authority: the absolute path of a PEM file with the authorities that lvsd "
                "trusts for the connection to `directory`, in place of the system's. Every director needs the file.",
         .example = R"("/etc/lvsd/acme-ca.pem")"}),
    member<&Acme::challenge>(
        {.key = "challenge",
         .choices = kChallenges,
         .doc = "How lvsd proves that a host is yours. With `http-01` lvsd-proxy answers the certificate authority on "
                "port 80. `dns-01` needs `dns_hook`. A wildcard always uses `dns-01`.",
         .example = R"("http-01")"}),
    member<&Acme::dns_hook>(
        {.key = "dns_hook",
         .min = 1,
         .max = 64,
         .doc =
             "The program that sets the TXT record for `dns-01`: its absolute path and its arguments. It runs as the "
             "user lvsd-acme, with five more arguments as in uacme(1): `begin`, `done` or `failed`, then `dns-01`, the "
             "domain, a token, and the value for _acme-challenge.DOMAIN. After `begin` it must exit with 0, and only "
             "when all name servers have the record.",
         .example = R"(["/usr/local/bin/set-acme-record"])"}),
    member<&Acme::proxy>({.key = "proxy",
                          .min = 8,
                          .max = 1024,
                          .doc = "The HTTP proxy through which lvsd reaches `directory`, as "
                                 "http://[USER:PASSWORD@]HOST:PORT. `dns_hook` gets it as `https_proxy`.",
                          .example = R"("http://proxy.example.org:3128")",
                          .otherwise = "`https_proxy` and `no_proxy` in the environment of lvsd"}),
    member<&Acme::eab_key_id>({.key = "eab_key_id",
                               .min = 1,
                               .max = 256,
                               .doc = "For a certificate authority that demands external account binding (RFC 8555 "
                                      "7.3.4): the key identifier that it has given you.",
                               .example = R"("kid-1")"}),
    brief(member<&Acme::eab_key_file>({.key = "eab_key_file",
                                       .doc = "A file with the HMAC key of `eab_key_id`, in base64url. lvsd uses both "
                                              "only to make its account.",
                                       .example = R"("/etc/lvsd/acme-eab.key")"})),
};

constexpr std::array kWitness{
    member<&Witness::etcd>(
        {.key = "etcd",
         .shown_to = Audience::everybody,
         .required = true,
         .min = 1,
         .max = 7,
         .doc = "The client URLs of the members of one etcd cluster, version 3.4 or later, each with its port. "
                "lvsd uses one member, and goes on to the next if that fails. http:// gets a warning.",
         .example = R"(["https://192.0.2.9:2379"])"}),
    with_impact(Impact::none,
                brief(member<&Witness::ca>(
                    {.key = "ca",
                     .doc = "A PEM file with the certificate authorities that lvsd trusts for etcd; at most 1 MiB.",
                     .example = R"("/etc/lvsd/etcd-ca.pem")",
                     .otherwise = "the authorities of the system"}))),
    with_impact(
        Impact::none,
        brief(member<&Witness::certificate>(
            {.key = "certificate",
             .doc =
                 "A PEM file with the client certificate and its chain. After `etcdctl auth enable`, etcd also wants "
                 "`user`, and a certificate without a common name.",
             .example = R"("/etc/lvsd/etcd-client.pem")"}))),
    with_impact(Impact::none, brief(member<&Witness::key>(
                                  {.key = "key",
                                   .doc = "A PEM file with the private key of `certificate`, without a passphrase.",
                                   .example = R"("/etc/lvsd/etcd-client.key")",
                                   .otherwise = "the key is in that file"}))),
    with_impact(Impact::none,
                member<&Witness::user>(
                    {.key = "user",
                     .shown_to = Audience::everybody,
                     .min = 1,
                     .max = 128,
                     .doc = "The user of etcd. It needs only the permission to read and write the keys below `prefix`.",
                     .example = R"("lvsd")"})),
    with_impact(Impact::none,
                brief(member<&Witness::password_file>({.key = "password_file",
                                                       .doc = "A file whose only line is the password of `user`.",
                                                       .example = R"("/etc/lvsd/etcd.password")"}))),
    member<&Witness::prefix>(
        {.key = "prefix",
         .shown_to = Audience::everybody,
         .min = 2,
         .max = 128,
         .doc = "The start of this cluster's keys in etcd, with a slash at its end. Clusters with different keys can "
                "share one.",
         .example = R"("/lvsd/shop/")",
         .chars = "A-Za-z0-9/._-"}),
    with_impact(
        Impact::none,
        member<&Witness::ttl>(
            {.key = "ttl",
             .min = 4 * kSecond,
             .max = 60 * kSecond,
             .doc =
                 "The lifetime of a lease. A backup replaces a dead master after about this time. With a longer one, "
                 "a master survives longer stalls of lvsd and of the network. A master without a backup takes twice "
                 "this time.",
             .example = R"("10s")",
             .step = kSecond})),
};

bool reads_file(const Provider& provider) {
    return provider.kind == ProviderKind::file;
}
bool reads_url(const Provider& provider) {
    return !reads_file(provider);
}
bool polls(const Provider& provider) {
    return provider.kind == ProviderKind::http;
}

constexpr std::array kProvider{
    member<&Provider::kind>(
        {.key = "kind",
         .required = true,
         .doc = "The source of the lists. `file` and `http` have the JSON of Prometheus's service discovery.",
         .example = R"("kubernetes")"}),
    only_where<Provider, reads_file>(member<&Provider::path>(
        {.key = "path",
         .shown_to = Audience::everybody,
         .min = 2,
         .max = 4096,
         .doc = "With `file`: its absolute path. The user `checker_user` must be able to read it.",
         .example = R"("/var/lib/deploy/targets.json")"})),
    only_where<Provider, reads_url>(member<&Provider::url>(
        {.key = "url",
         .shown_to = Audience::admins,
         .min = 8,
         .max = 2048,
         .doc =
             "With `http`: the URL of the JSON. With `consul` and `kubernetes`: that of the agent or the API server.",
         .example = R"("https://192.0.2.20:6443")"})),
    with_impact(Impact::none,
                brief(member<&Provider::token_file>({.key = "token_file",
                                                     .doc = "With `url`: a file whose only line is a bearer token.",
                                                     .example = R"("/etc/lvsd/cluster.token")"}))),
    with_impact(Impact::none, brief(member<&Provider::ca_file>(
                                  {.key = "ca_file",
                                   .doc = "With an https `url`: the authorities that lvsd trusts, in PEM.",
                                   .example = R"("/etc/lvsd/cluster-ca.pem")",
                                   .otherwise = "those of the system"}))),
    with_impact(Impact::none, only_where<Provider, polls>(
                                  member<&Provider::interval>({.key = "interval",
                                                               .min = 100 * kMs,
                                                               .max = kHour,
                                                               .doc = "With `http`: the pause between two requests.",
                                                               .example = R"("1s")"}))),
    member<&Provider::networks>(
        {.key = "networks",
         .shown_to = Audience::everybody,
         .required = true,
         .min = 1,
         .max = 1024,
         .doc = "The networks in which its servers may lie. Any other server gets neither clients nor checks.",
         .example = R"(["10.244.0.0/16"])"}),
};

}  // namespace

const Members& acme_members() {
    return members_of<Acme, kAcme>();
}
const Members& witness_members() {
    return members_of<Witness, kWitness, Impact::moves_addresses>();
}
const Members& provider_members() {
    return members_of<Provider, kProvider>();
}
const Members& global_members() {
    return members_of<Global, kGlobal>();
}
const Members& metrics_members() {
    return members_of<Metrics, kMetrics, Impact::none>();
}
const Members& notify_members() {
    return members_of<Notify, kNotify, Impact::none>();
}

}  // namespace lvs::model
