// SPDX-License-Identifier: GPL-2.0-or-later
//
// lvsd-acme: carries out one order with uacme, in a temporary folder that it removes afterwards (acme.hpp). lvsd starts
// it, with the link to lvsd as file descriptor 3. It drops all privileges before it reads the order.
//
//   lvsd-acme --parent PID --user NAME CA_FILE
//   lvsd-acme METHOD TYPE DOMAIN TOKEN AUTHORIZATION      as the hook of uacme
#include <fcntl.h>
#include <fmt/core.h>
#include <poll.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>

#include <algorithm>
#include <csignal>
#include <filesystem>
#include <fstream>
#include <sstream>

#include "lvsd/base/io/daemon_link.hpp"
#include "lvsd/base/io/exec_words.hpp"
#include "lvsd/base/io/resolved_path.hpp"
#include "lvsd/base/io/sandbox.hpp"
#include "lvsd/certificates/acme/acme.hpp"
#include "lvsd/net/tls/credentials.hpp"

namespace {

using namespace lvs;
using namespace lvs::acme;
using Words = std::vector<std::string>;

constexpr const char* kUacme = "/usr/bin/uacme";
constexpr const char* kPath = "PATH=/usr/local/bin:/usr/bin:/bin";
constexpr const char* kAccountKey = "state/private/key.pem";

DaemonLink<Protocol> lvsd;

std::string text_of(const std::string& path) {
    std::ostringstream text;
    text << std::ifstream(path).rdbuf();
    return text.str();
}

bool write_text(const std::string& path, std::string_view text) {
    return (std::ofstream(path) << text).flush().good();
}

std::string path_of(const Fd& file) {
    return fmt::format("/proc/self/fd/{}", file.get());
}

// For uacme and `dns_hook`.
Words environment_of(const Order& order) {
    if (!order.proxy.empty()) return {kPath, "https_proxy=" + order.proxy};
    Words out{kPath};
    for (const char* name : {"https_proxy", "HTTPS_PROXY", "no_proxy", "NO_PROXY"})
        if (const char* value = std::getenv(name)) out.push_back(fmt::format("{}={}", name, value));
    return out;
}

// ---- the hook ---------------------------------------------------------------------------------------------

// Any exit status but 0 declines the challenge. The CA has chosen all words except the first.
int run_hook(const Words& words) {
    const auto stored = text_of("order");
    const auto command =
        Protocol::decode_command({reinterpret_cast<const std::uint8_t*>(stored.data()), stored.size()});
    const auto* order = command ? std::get_if<Order>(&*command) : nullptr;
    if (order == nullptr || !order->certificate.empty()) return 1;
    if (words[1] != (order->dns_hook.empty() ? "http-01" : "dns-01")) return 1;
    if ((words[2] != order->host && "*." + words[2] != order->host) || !is_token(words[3]) || !is_token(words[4]))
        return 1;

    if (order->dns_hook.empty()) {
        if (words[0] != "begin") return 0;
        lvsd.send_waiting(Challenge{words[3], words[4]});
        return lvsd.receive_waiting() ? 0 : 1;
    }

    auto argv = order->dns_hook;
    argv.insert(argv.end(), words.begin(), words.end());
    static_cast<void>(close_range(kLinkFd, ~0U, 0));
    ::alarm(static_cast<unsigned>(kLongestHook.count()));
    ::execve(argv.front().c_str(), exec_words(argv).data(), exec_words(environment_of(*order)).data());
    fmt::print(stderr, "cannot run `dns_hook` {}: {}\n", argv.front(), std::strerror(errno));
    return 1;
}

// ---- the order --------------------------------------------------------------------------------------------

// Opened with privileges, because the user may not reach their folders. uacme inherits the descriptors.
struct Tools {
    Fd hook, library;
    std::string ca_file, authorities;
};

// Waits for the process, or for the end of the link. Then kills its process group.
bool succeeds(pid_t pid) {
    const Fd process(static_cast<int>(::syscall(SYS_pidfd_open, pid, 0)));
    std::array<pollfd, 2> ends{{{process.get(), POLLIN, 0}, {kLinkFd, POLLRDHUP, 0}}};
    while (process && ::poll(ends.data(), ends.size(), 1000) == 0)
        lvsd.send_heartbeat();
    ::kill(-pid, SIGKILL);
    ::kill(pid, SIGKILL);
    int status = -1;
    return ::waitpid(pid, &status, 0) == pid && status == 0;
}

// The error is the output.
std::expected<void, std::string> run_uacme(const Order& order, const Tools& tools, const Words& words) {
    Words argv{kUacme,  "--yes",      "--type",        "EC",     "--confdir",
               "state", "--acme-url", order.directory, "--hook", path_of(tools.hook)};
    auto environment = environment_of(order);
    environment.push_back("LD_PRELOAD=" + path_of(tools.library));
    if (!tools.ca_file.empty()) environment.emplace_back("LVSD_CA_FILE=authorities");
    if (!order.binding.empty()) {
        argv.emplace_back("--eab=hidden");
        environment.push_back("LVSD_BINDING=" + order.binding);
    }
    std::ranges::remove_copy(words, std::back_inserter(argv), std::string());

    const Fd output(::memfd_create("output", MFD_CLOEXEC));
    const pid_t pid = output ? ::fork() : -1;
    if (pid < 0) return std::unexpected(fmt::format("cannot start uacme: {}", std::strerror(errno)));
    if (pid == 0) {
        ::setsid();
        ::prctl(PR_SET_PDEATHSIG, SIGKILL);
        ::dup2(output.get(), STDOUT_FILENO);
        ::dup2(output.get(), STDERR_FILENO);
        ::execve(kUacme, exec_words(argv).data(), exec_words(environment).data());
        fmt::print(stderr, "cannot run {}: {}; install the package uacme\n", kUacme, std::strerror(errno));
        ::_exit(1);
    }

    if (succeeds(pid)) return {};
    std::string text(kMaxMessage, '\0');
    text.resize(static_cast<std::size_t>(std::max<ssize_t>(::pread(output.get(), text.data(), text.size(), 0), 0)));
    return std::unexpected(text);
}

// `uacme new` fails if the account exists, and `uacme update` fails if it does not.
std::expected<void, std::string> open_account(const Order& order, const Tools& tools) {
    if (!order.account_key.empty()) {
        auto updated = run_uacme(order, tools, {"--", "update", order.email});
        if (updated || !updated.error().contains("no account associated")) return updated;
    }
    auto made = run_uacme(order, tools, {"--", "new", order.email});
    if (made && order.account_key.empty()) lvsd.send_waiting(Account{text_of(kAccountKey)});
    return made;
}

std::expected<void, std::string> issue(const Order& order, const Tools& tools) {
    if (auto opened = open_account(order, tools); !opened) return opened;
    return run_uacme(order, tools, {"--", "issue", order.host});
}

std::string folder_of(const std::string& host) {
    return host.starts_with("*.") ? host.substr(2) : host;
}

// uacme reads the renewal information only on its way to an order. It gets a key that has no account, so it stops
// there.
Report inquire(const Order& order, const Tools& tools) {
    if (!text_of(kUacme).contains("renewalInfo")) return Failed{"this uacme reads no renewal information"};
    const auto folder = "state/" + folder_of(order.host);
    if (::mkdir(folder.c_str(), 0700) != 0 || !write_text(folder + "/cert.pem", order.certificate) ||
        !write_text(kAccountKey, order.certificate))
        return Failed{"cannot write to /tmp"};

    const auto done = run_uacme(order, tools, {"--verbose", "--no-ocsp", "--days=1", "--", "issue", order.host});
    if (const auto advice = advice_in(done ? "" : done.error())) return *advice;
    return Failed{"the CA gives no renewal information"};
}

Failed local_failure(const std::string& reason) {
    return {.reason = plain_text(reason), .is_transient = true};
}

Report read_issued(const std::string& host) {
    const auto name = folder_of(host);
    // The key comes first, so that no key in the answer of the CA can take its place.
    auto text = text_of("state/private/" + name + "/key.pem") + text_of("state/" + name + "/cert.pem");
    if (text.size() > kMaxMessage / 2) return Failed{"the CA sent a chain of more than 16 KiB"};
    auto certificate = tls::read_certificate(text);
    if (!certificate) return Failed{"the CA sent no usable certificate: " + certificate.error().context};

    auto& info = certificate->info;
    info.issuer = plain_text(info.issuer);
    std::erase_if(info.names, [&host](const std::string& each) { return each != host; });
    info.names.resize(std::min<std::size_t>(info.names.size(), 1));
    return Issued{std::move(text), std::move(info)};
}

Report carry_out(Order order, const Tools& tools) {
    if (!tools.ca_file.empty() && tools.authorities.empty())
        return local_failure("cannot read `ca_file` " + tools.ca_file);
    if (!tools.library) return local_failure("cannot open lvsd-acme-preload.so");

    const auto bytes = Protocol::encode(Command(order));
    const bool is_prepared = ::mkdir("state", 0700) == 0 && ::mkdir("state/private", 0700) == 0 &&
                             write_text("order", std::string(bytes.begin(), bytes.end())) &&
                             write_text("authorities", tools.authorities) &&
                             (order.account_key.empty() || write_text(kAccountKey, order.account_key));
    if (!is_prepared) return local_failure("cannot write to /tmp");

    if (!order.certificate.empty()) return inquire(order, tools);

    auto done = issue(order, tools);
    if (!done && !order.account_key.empty() && is_account_closed(done.error())) {
        order.account_key.clear();
        ::unlink(kAccountKey);
        done = issue(order, tools);
    }
    if (done) return read_issued(order.host);

    Response last;
    std::ifstream("response") >> last.status >> last.retry_after;
    return failure_in(done.error(), last);
}

Report serve(const WorkerArguments& arguments, const std::string& ca_file) {
    static_cast<void>(close_range(kLinkFd + 1, ~0U, 0));
    std::error_code ignored;
    const auto library =
        std::filesystem::read_symlink("/proc/self/exe", ignored).replace_filename("lvsd-acme-preload.so");
    const Tools tools{Fd(::open("/proc/self/exe", O_RDONLY)), Fd(::open(library.c_str(), O_RDONLY)), ca_file,
                      ca_file.empty() ? "" : read_path(ca_file).value_or("")};

    const auto dropped = drop_privileges(arguments.identity, arguments.parent);
    lvsd.send_hello();
    if (!dropped) return Failed{plain_text(to_string(dropped.error()))};
    ::prctl(PR_SET_PDEATHSIG, 0);  // the end of the link ends this process, after it has removed the keys
    ::umask(077);

    const auto received = lvsd.receive_waiting();
    const auto* order = received ? std::get_if<Order>(&received->command) : nullptr;
    if (order == nullptr) return Failed{"lvsd-acme got no order; restart lvsd"};

    char folder[] = "/tmp/lvsd-acme-XXXXXX";
    if (::mkdtemp(folder) == nullptr || ::chdir(folder) != 0) return local_failure("cannot make a folder in /tmp");
    auto report = carry_out(*order, tools);
    std::filesystem::remove_all(folder, ignored);
    return report;
}

}  // namespace

int main(int argc, char** argv) {
    const auto arguments = argc == 6 ? parse_worker_arguments(5, argv) : std::nullopt;
    if (argc != 6) {
        fmt::print(stderr, "lvsd-acme is started by lvsd, see lvsd(8)\n");
        return 2;
    }

    if (!arguments) return run_hook({argv + 1, argv + argc});
    lvsd.send_waiting(serve(*arguments, argv[5]));
    static_cast<void>(lvsd.receive_waiting());  // lvsd closes the link
    return 0;
}
