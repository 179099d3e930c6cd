# SPDX-License-Identifier: GPL-2.0-or-later
"""A virtual machine.

    vm.py                 runs one command in one
    qemu.py, stdin.py     its emulator, and its input
    kernels.py, debug_kernel.py, modules.py   kernels and their modules
    arm64.py              its root file system if it is an arm64 machine
    initramfs.py          how it starts
    bytecode.py           compiles its Python beforehand
    guest/                the first process in it
    units.py              lvsd under systemd in it
"""
