# SPDX-License-Identifier: GPL-2.0-or-later
"""QEMU and its command line: what the machine is made of.

    CACHE/qemu/        QEMU of Debian 13 with its libraries, unpacked
    CACHE/qemu-arm64/  the same for the arm64 machine

The lab uses this QEMU on every release. Under QEMU 7.2 of Debian 12, guests with two CPUs have crashed and hung.
"""

import os
import shutil
import subprocess
from pathlib import Path

from .. import layer, releases
from ..paths import CACHE
from ..say import say
from . import arm64, kernels

HOME = CACHE / "qemu"
ARM64_HOME = CACHE / "qemu-arm64"
KVM = Path("/dev/kvm")
KVM_BOOT = 10  # seconds; a KVM that works needs about one

# mitigations=off and nokaslr: nothing hostile runs here, and addresses in an oops stay comparable.
# tsc=reliable: the emulated TSC is the host's; without it the kernel falls back to a clock that traps.
# loglevel=5: warnings, and with them what every CPU was doing when one of them is stuck.
# oops=panic panic=-1: with QEMU's -no-reboot, a broken kernel ends the machine at once.
KERNEL_COMMAND_LINE = (
    "loglevel=5 panic=-1 oops=panic mitigations=off nokaslr tsc=reliable no_timer_check "
    "random.trust_cpu=on nowatchdog audit=0 fstab=no systemd.gpt_auto=no net.ifnames=0"
)

# The sandboxes of lvsd need Landlock. SELinux is an option, because its netfilter hooks see every packet.
SECURITY_MODULES = "landlock,yama"

# norandmaps: QEMU translates a program again for each address it is loaded at; this makes a start twice as fast.
# init_on_alloc=0: clearing every page is slow here. A machine that counts instructions keeps Debian's settings.
# lpj: without it the second CPU measures its delay loop, which takes long on a busy host.
FAST_COMMAND_LINE = " norandmaps init_on_alloc=0 lpj=8000000"

# The clock counts timer interrupts. A missed interrupt is lost, so a pause of QEMU takes no time in the machine.
# maxcpus: the guest program starts the other CPUs once the devices are set up. QEMU 10.0 has left one without a timer in a boot.
JIFFIES_COMMAND_LINE = " clocksource=jiffies nohz=off highres=off maxcpus=1"

# The debug kernel: what it complains about with a WARN or a sanitizer's report ends the machine.
# slub_debug=A: tests can make allocations of connections fail; Linux 6.1 cannot mark the cache later.
DEBUG_COMMAND_LINE = " panic_on_warn=1 loglevel=7 slub_debug=A,ip_vs_conn"

# eth0 and eth1 share a hub, and eth2 sends into nothing. They send by the machine's clock, so counts are repeatable.
CARD = "virtio-net-pci,romfile=,ioeventfd=off,tx=timer,x-txtimer=10000,guest_csum=off,guest_tso4=off,guest_tso6=off,guest_ecn=off,guest_ufo=off"
CARDS = [
    "-netdev",
    "hubport,id=a,hubid=0",
    "-netdev",
    "hubport,id=b,hubid=0",
    "-device",
    f"{CARD},netdev=a",
    "-device",
    f"{CARD},netdev=b",
    "-device",
    CARD,
]

# Enough for what Debian's programs look for, without AVX and five-level paging, which only slow emulation down.
CPU = "qemu64,+ssse3,+sse4.1,+sse4.2,+popcnt,+rdrand,+aes,+pclmulqdq,+rdtscp"
# A common server CPU. It lacks SVE and pointer authentication, which are slow to emulate.
ARM64_CPU = "neoverse-n1"


def ensure(for_arm64: bool = False) -> None:
    """Fetches QEMU unless the cache has it."""
    home, emulator = (ARM64_HOME, "qemu-system-arm") if for_arm64 else (HOME, "qemu-system-x86")
    if home.exists():
        return
    with kernels.cache_lock("qemu"):
        if home.exists():
            return
        say(f"fetching QEMU of Debian 13 into {home} (once)")
        work = kernels.fresh(CACHE / "qemu.new")
        for package in releases.download_with_dependencies("trixie", [emulator], work):
            kernels.run("dpkg-deb", "-x", package, work / "root")
        (work / "root").rename(home)
        shutil.rmtree(work)


def uses_kvm(options, kernel) -> bool:
    """Only the emulator counts instructions and runs arm64. LVSD_KVM=0 asks for it in any case."""
    if options.icount or kernel.is_arm64 or os.environ.get("LVSD_KVM") == "0" or not os.access(KVM, os.R_OK | os.W_OK):
        return False
    # The device proves nothing: inside another virtual machine, KVM may refuse a guest or hang it.
    boot = Path("/proc/sys/kernel/random/boot_id").read_text().strip()
    verdict = CACHE / f"kvm-{kernel.name}"
    if not verdict.exists() or not verdict.read_text().startswith(boot):
        works = _boots_with_kvm(kernel)
        say("the machines use KVM" if works else f"{KVM} does not boot Linux {kernel.name}; the machines are emulated")
        verdict.write_text(f"{boot} {works}")
    return verdict.read_text() == f"{boot} True"


def _boots_with_kvm(kernel) -> bool:
    """Without a RAM disk, the kernel comes as far as its root file system, and ends the machine."""
    command = [
        *_machine(kernel, "kvm"),
        "-smp",
        "2",
        "-m",
        "1024",
        "-serial",
        "stdio",
        "-append",
        f"console=ttyS0 {KERNEL_COMMAND_LINE}",
    ]
    try:
        return (
            b"Unable to mount root fs"
            in subprocess.run(command, input=b"", capture_output=True, timeout=KVM_BOOT).stdout
        )
    except subprocess.TimeoutExpired:
        return False


def command_line(options, kernel, ram_disk: int, ends: dict[str, int]) -> list[str]:
    """ends: descriptors of the machine's console and of its four ports (guest/guest.hpp)."""
    # tb-size: MiB of translated code. When they are full QEMU discards all, and the machine stalls for half a second.
    emulator = "tcg,tb-size=768,thread=" + ("single" if options.icount else "multi")
    command = [
        *_machine(kernel, "kvm" if uses_kvm(options, kernel) else emulator),
        "-smp",
        str(1 if options.icount else options.cpus),
        "-m",
        str(options.memory),
        "-initrd",
        f"/proc/self/fd/{ram_disk}",
        "-append",
        ("console=ttyAMA0 " if kernel.is_arm64 else "console=ttyS0 ")
        + KERNEL_COMMAND_LINE
        + f" lsm={SECURITY_MODULES}"
        + (",selinux" if options.selinux else "")
        + ("" if options.icount else FAST_COMMAND_LINE)
        + (JIFFIES_COMMAND_LINE if options.jiffies else "")
        + (DEBUG_COMMAND_LINE if kernel.name == "debug" else ""),
        "-chardev",
        f"socket,id=console,fd={ends['console']}",
        "-serial",
        "chardev:console",
        "-device",
        "virtio-serial-pci",
    ]
    for name in ("in", "out", "err", "ctl"):
        command += [
            "-chardev",
            f"socket,id={name},fd={ends[name]}",
            "-device",
            f"virtserialport,chardev={name},name=lab.{name}",
        ]
    command += _share("host", options.root or (arm64.SYSROOT if kernel.is_arm64 else Path("/")), "readonly=on")
    if options.has_layer:
        command += _share("layer", layer.FILES, "readonly=on")
    for index, directory in enumerate(options.shared):
        command += _share(f"rw{index}", directory, "readonly=off")
    if options.icount:
        command += ["-icount", "shift=0,sleep=off"]
    if options.cable:
        here, there = (str(path).replace(",", ",,") for path in options.cable)
        command += [
            "-netdev",
            f"dgram,id=cable,local.type=unix,local.path={here},remote.type=unix,remote.path={there}",
            "-device",
            "virtio-net-pci,romfile=,netdev=cable",
        ]
    return command + (CARDS if options.cards else [])


def _machine(kernel, accelerator: str) -> list[str]:
    """The program, its board, its CPU and the kernel."""
    if kernel.is_arm64:
        board = [*arm64.with_tree(), *_program(ARM64_HOME, "aarch64"), "-machine", "virt", "-cpu", ARM64_CPU]
    else:
        board = [
            *_program(HOME, "x86_64"),
            "-L",
            f"{HOME}/usr/share/seabios",
            "-machine",
            "pc,usb=off,vmport=off,hpet=off",
            "-cpu",
            "host" if accelerator == "kvm" else CPU,
        ]
    return [
        *board,
        "-name",
        "lvsd-lab,process=qemu-lvsd-lab",
        "-nodefaults",
        "-no-user-config",
        "-display",
        "none",
        "-no-reboot",
        "-accel",
        accelerator,
        "-kernel",
        str(kernel.vmlinux),
    ]


def _program(home: Path, target: str) -> list[str]:
    libraries = f"{home}/usr/lib/x86_64-linux-gnu"
    return [
        f"{libraries}/ld-linux-x86-64.so.2",
        "--library-path",
        libraries,
        f"{home}/usr/bin/qemu-system-{target}",
        "-L",
        f"{home}/usr/share/qemu",
    ]


def _share(tag: str, directory: Path, mode: str) -> list[str]:
    path = str(directory).replace(",", ",,")
    return [
        "-fsdev",
        f"local,id={tag},path={path},security_model=none,multidevs=remap,{mode}",
        "-device",
        f"virtio-9p-pci,fsdev={tag},mount_tag={tag}",
    ]
