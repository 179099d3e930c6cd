// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/base/io/sandbox.hpp"

#include <fcntl.h>
#include <grp.h>
#include <linux/capability.h>
#include <linux/landlock.h>
#include <linux/sockios.h>
#include <pwd.h>
#include <sched.h>
#include <seccomp.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <csignal>
#include <cstdio>
#include <ctime>
#include <memory>

#include "lvsd/base/io/fd.hpp"
#include "lvsd/base/io/fd_link.hpp"

namespace lvs {

std::optional<WorkerArguments> parse_worker_arguments(int argc, char** argv) {
    const bool has_user = argc == 5 && std::string_view(argv[3]) == "--user";
    if ((argc != 3 && !has_user) || std::string_view(argv[1]) != "--parent") return std::nullopt;
    const auto parent = parse_number(argv[2]).value_or(0);
    if (parent == 0 || parent > INT32_MAX) return std::nullopt;

    WorkerArguments arguments{static_cast<pid_t>(parent), {}};
    if (!has_user) return arguments;

    if (std::string_view(argv[4]) == kSameUser)
        arguments.identity = {.user = 0, .group = 0};
    else if (const auto* entry = getpwnam(argv[4]); entry != nullptr && entry->pw_uid != 0)
        arguments.identity = {entry->pw_uid, entry->pw_gid};
    return arguments;
}

void worker_main(const char* name, int argc, char** argv, Result<void> (*serve)(const WorkerArguments&)) {
    const auto arguments = parse_worker_arguments(argc, argv);
    if (!arguments || !has_daemon_link()) {
        std::fprintf(stderr, "%s is started by lvsd, see lvsd(8)\n", name);
        _exit(2);
    }

    static_cast<void>(close_range(kLinkFd + 1, ~0U, 0));
    std::signal(SIGPIPE, SIG_IGN);  // OpenSSL writes to sockets without MSG_NOSIGNAL

    // Otherwise the C library would open the file of the time zone inside the sandbox, for the dates of a certificate.
    setenv("TZ", "UTC0", 1);
    tzset();

    const auto served = serve(*arguments);
    if (!served) std::fprintf(stderr, "%s: %s\n", name, to_string(served.error()).c_str());
    std::fflush(stderr);

    // The destructors of static objects might make system calls that the sandbox forbids, and threads may still run.
    _exit(served ? 0 : 1);
}

std::uint32_t raise_file_limit(std::uint32_t wanted) {
    rlimit limit{};
    if (getrlimit(RLIMIT_NOFILE, &limit) != 0) return 0;
    const rlimit more{.rlim_cur = wanted, .rlim_max = std::max<rlim_t>(wanted, limit.rlim_max)};
    if (setrlimit(RLIMIT_NOFILE, &more) == 0) return wanted;
    limit.rlim_cur = std::min<rlim_t>(limit.rlim_max, wanted);
    static_cast<void>(setrlimit(RLIMIT_NOFILE, &limit));
    return static_cast<std::uint32_t>(limit.rlim_cur);
}

namespace {

Result<void> drop_capabilities() {
    for (int capability = 0; capability <= 63; ++capability)
        // Without CAP_SETPCAP the bounding set stays as it is. That is harmless, because no_new_privs follows.
        if (prctl(PR_CAPBSET_DROP, capability, 0, 0, 0) != 0 && errno != EINVAL && errno != EPERM)
            return fail_errno(errno, "sandbox: drop the bounding set");
    static_cast<void>(prctl(PR_CAP_AMBIENT, PR_CAP_AMBIENT_CLEAR_ALL, 0, 0, 0));
    return {};
}

Result<void> clear_capabilities() {
    __user_cap_header_struct header{.version = _LINUX_CAPABILITY_VERSION_3, .pid = 0};
    std::array<__user_cap_data_struct, 2> none{};
    if (syscall(SYS_capset, &header, none.data()) != 0) return fail_errno(errno, "sandbox: capset");
    return {};
}

Result<void> change_user(const Identity& identity) {
    if (identity.user == 0) return {};

    if (setgroups(0, nullptr) != 0) return fail_errno(errno, "sandbox: setgroups");
    if (setresgid(identity.group, identity.group, identity.group) != 0) return fail_errno(errno, "sandbox: setresgid");
    if (setresuid(identity.user, identity.user, identity.user) != 0) return fail_errno(errno, "sandbox: setresuid");
    return {};
}

}  // namespace

Result<void> drop_privileges(const Identity& identity, pid_t parent) {
    if (geteuid() == 0) {
        if (auto dropped = drop_capabilities(); !dropped) return dropped;
        if (auto changed = change_user(identity); !changed) return changed;
    }
    if (auto cleared = clear_capabilities(); !cleared) return cleared;

    if (prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) != 0) return fail_errno(errno, "sandbox: no_new_privs");
    if (prctl(PR_SET_DUMPABLE, 0, 0, 0, 0) != 0) return fail_errno(errno, "sandbox: not dumpable");

    // After the change of user, which resets it. The parent may have died before it took effect.
    if (prctl(PR_SET_PDEATHSIG, SIGKILL, 0, 0, 0) != 0) return fail_errno(errno, "sandbox: parent-death signal");
    if (getppid() != parent) return fail(std::errc::no_such_process, "sandbox: the daemon is gone");
    return {};
}

Result<void> hide_files_except(const char* folder) {
    landlock_ruleset_attr handled{};
    handled.handled_access_fs =
        LANDLOCK_ACCESS_FS_READ_FILE | LANDLOCK_ACCESS_FS_READ_DIR | LANDLOCK_ACCESS_FS_WRITE_FILE;
    const Fd rules(static_cast<int>(syscall(SYS_landlock_create_ruleset, &handled, sizeof handled, 0)));
    if (!rules && (errno == ENOSYS || errno == EOPNOTSUPP || errno == EPERM)) return {};
    if (!rules) return fail_errno(errno, "sandbox: landlock_create_ruleset");

    if (const Fd allowed(open(folder, O_PATH | O_CLOEXEC)); allowed) {
        const landlock_path_beneath_attr rule{.allowed_access = LANDLOCK_ACCESS_FS_READ_FILE,
                                              .parent_fd = allowed.get()};
        if (syscall(SYS_landlock_add_rule, rules.get(), LANDLOCK_RULE_PATH_BENEATH, &rule, 0) != 0)
            return fail_errno(errno, "sandbox: landlock_add_rule");
    }

    if (syscall(SYS_landlock_restrict_self, rules.get(), 0) != 0)
        return fail_errno(errno, "sandbox: landlock_restrict_self");
    return {};
}

namespace {

// The allowed system calls; any other one kills the process. Memory cannot become executable, and only internet sockets
// are allowed.
constexpr std::array kSocketCalls{SCMP_SYS(write),    SCMP_SYS(writev),     SCMP_SYS(sendto),      SCMP_SYS(sendmsg),
                                  SCMP_SYS(connect),  SCMP_SYS(bind),       SCMP_SYS(getsockname), SCMP_SYS(setsockopt),
                                  SCMP_SYS(shutdown), SCMP_SYS(epoll_wait), SCMP_SYS(epoll_pwait), SCMP_SYS(epoll_ctl)};
constexpr std::array kAllowed{
    // input
    SCMP_SYS(read), SCMP_SYS(recvfrom), SCMP_SYS(recvmsg), SCMP_SYS(getsockopt), SCMP_SYS(close),
    // memory, time, entropy
    SCMP_SYS(brk), SCMP_SYS(munmap), SCMP_SYS(mremap), SCMP_SYS(madvise), SCMP_SYS(futex), SCMP_SYS(clock_gettime),
    SCMP_SYS(gettimeofday), SCMP_SYS(time), SCMP_SYS(getrandom), SCMP_SYS(sched_yield), SCMP_SYS(restart_syscall),
    SCMP_SYS(sysinfo),  // glibc's qsort calls sysinfo for the size of the memory
    // the end, orderly or by abort()
    SCMP_SYS(exit), SCMP_SYS(exit_group), SCMP_SYS(rt_sigreturn), SCMP_SYS(rt_sigprocmask), SCMP_SYS(rt_sigaction),
    SCMP_SYS(sigaltstack), SCMP_SYS(getpid), SCMP_SYS(gettid), SCMP_SYS(tgkill)};

#ifdef LVSD_SANITIZED
constexpr bool kSanitized = true;  // UBSan asks through a pipe whether an address is readable
#else
constexpr bool kSanitized = false;
#endif

int add_proxy_rules(scmp_filter_ctx filter) {
    int failed = 0;
    for (const auto call : {SCMP_SYS(accept4), SCMP_SYS(pipe2), SCMP_SYS(splice)})
        failed |= seccomp_rule_add(filter, SCMP_ACT_ALLOW, call, 0);
    failed |=
        seccomp_rule_add(filter, SCMP_ACT_ALLOW, SCMP_SYS(fcntl), 1, scmp_arg_cmp{1, SCMP_CMP_EQ, F_SETPIPE_SZ, 0});
    for (const auto request : std::array<scmp_datum_t, 2>{SIOCOUTQ, SIOCOUTQNSD})
        failed |=
            seccomp_rule_add(filter, SCMP_ACT_ALLOW, SCMP_SYS(ioctl), 1, scmp_arg_cmp{1, SCMP_CMP_EQ, request, 0});
    return failed;
}

int add_link_rules(scmp_filter_ctx filter) {
    int failed = seccomp_rule_add(filter, SCMP_ACT_ALLOW, SCMP_SYS(ioctl), 1, scmp_arg_cmp{1, SCMP_CMP_EQ, FIONBIO, 0});
    for (const int call : {SCMP_SYS(accept4), SCMP_SYS(timerfd_settime), SCMP_SYS(poll), SCMP_SYS(ppoll)})
        failed |= seccomp_rule_add(filter, SCMP_ACT_ALLOW, call, 0);
    return failed;
}

int add_dbchecker_rules(scmp_filter_ctx filter) {
    int failed = 0;
    for (const int call : {SCMP_SYS(poll), SCMP_SYS(ppoll), SCMP_SYS(eventfd2), SCMP_SYS(getpeername),
                           SCMP_SYS(memfd_create), SCMP_SYS(fchmod), SCMP_SYS(stat), SCMP_SYS(fstat),
                           SCMP_SYS(newfstatat), SCMP_SYS(statx), SCMP_SYS(lseek), SCMP_SYS(getuid), SCMP_SYS(geteuid),
                           SCMP_SYS(getgid), SCMP_SYS(getegid), SCMP_SYS(set_robust_list), SCMP_SYS(rseq)})
        failed |= seccomp_rule_add(filter, SCMP_ACT_ALLOW, call, 0);

    for (const auto command : std::array<scmp_datum_t, 5>{F_GETFL, F_SETFL, F_GETFD, F_SETFD, F_DUPFD_CLOEXEC})
        failed |=
            seccomp_rule_add(filter, SCMP_ACT_ALLOW, SCMP_SYS(fcntl), 1, scmp_arg_cmp{1, SCMP_CMP_EQ, command, 0});
    failed |= seccomp_rule_add(filter, SCMP_ACT_ALLOW, SCMP_SYS(openat), 1,
                               scmp_arg_cmp{2, SCMP_CMP_MASKED_EQ, O_ACCMODE | O_CREAT | O_TRUNC, O_RDONLY});
    failed |= seccomp_rule_add(filter, SCMP_ACT_ALLOW, SCMP_SYS(clone), 1,
                               scmp_arg_cmp{0, SCMP_CMP_MASKED_EQ, CLONE_THREAD, CLONE_THREAD});
    return failed;
}

// c-ares derives a search domain from the name of the host.
int add_provider_rules(scmp_filter_ctx filter) {
    return add_link_rules(filter) | add_dbchecker_rules(filter) |
           seccomp_rule_add(filter, SCMP_ACT_ALLOW, SCMP_SYS(uname), 0);
}

int add_socket_rules(scmp_filter_ctx filter) {
    int failed = 0;
    for (const auto call : kSocketCalls)
        failed |= seccomp_rule_add(filter, SCMP_ACT_ALLOW, call, 0);
    for (const auto family : {AF_INET, AF_INET6})
        failed |= seccomp_rule_add(filter, SCMP_ACT_ALLOW, SCMP_SYS(socket), 1,
                                   scmp_arg_cmp{0, SCMP_CMP_EQ, static_cast<scmp_datum_t>(family), 0});
    return failed;
}

// A packet socket could send any frame. write() names no interface, so it can send none.
int add_sampler_rules(scmp_filter_ctx filter) {
    int failed =
        seccomp_rule_add(filter, SCMP_ACT_ALLOW, SCMP_SYS(sendmsg), 1, scmp_arg_cmp{0, SCMP_CMP_EQ, kLinkFd, 0});
    for (const int call : {SCMP_SYS(write), SCMP_SYS(poll), SCMP_SYS(ppoll)})
        failed |= seccomp_rule_add(filter, SCMP_ACT_ALLOW, call, 0);
    return failed;
}

int add_rules(scmp_filter_ctx filter, Sandbox sandbox) {
    int failed = sandbox == Sandbox::sampler ? add_sampler_rules(filter) : add_socket_rules(filter);
    if (sandbox == Sandbox::proxy) failed |= add_proxy_rules(filter);
    if (sandbox == Sandbox::link) failed |= add_link_rules(filter);
    if (sandbox == Sandbox::dbchecker) failed |= add_dbchecker_rules(filter);
    if (sandbox == Sandbox::provider) failed |= add_provider_rules(filter);
    if (kSanitized && sandbox != Sandbox::proxy) failed |= seccomp_rule_add(filter, SCMP_ACT_ALLOW, SCMP_SYS(pipe2), 0);

    for (const auto call : kAllowed)
        failed |= seccomp_rule_add(filter, SCMP_ACT_ALLOW, call, 0);
    for (const auto call : {SCMP_SYS(mmap), SCMP_SYS(mprotect)})
        failed |= seccomp_rule_add(filter, SCMP_ACT_ALLOW, call, 1, scmp_arg_cmp{2, SCMP_CMP_MASKED_EQ, PROT_EXEC, 0});
    return failed;
}

}  // namespace

Result<void> install_seccomp(Sandbox sandbox) {
    const bool is_lenient = sandbox == Sandbox::dbchecker || sandbox == Sandbox::provider;
    const std::uint32_t otherwise = is_lenient ? SCMP_ACT_ERRNO(ENOSYS) : SCMP_ACT_KILL_PROCESS;
    const std::unique_ptr<void, Freer<seccomp_release>> filter(seccomp_init(otherwise));
    if (!filter) return fail(std::errc::not_enough_memory, "sandbox: seccomp_init");
    if (const int error = add_rules(filter.get(), sandbox); error != 0)
        return fail(std::errc::invalid_argument, "sandbox: seccomp rules");

    static_cast<void>(seccomp_attr_set(filter.get(), SCMP_FLTATR_CTL_OPTIMIZE, 2));  // a tree, not a list
    if (const int error = seccomp_attr_set(filter.get(), SCMP_FLTATR_CTL_TSYNC, 1); error != 0)
        return fail_errno(-error, "sandbox: one filter for all threads");
    if (const int error = seccomp_load(filter.get()); error != 0) return fail_errno(-error, "sandbox: seccomp_load");
    return {};
}

}  // namespace lvs
