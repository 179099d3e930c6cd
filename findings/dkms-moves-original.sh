#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# DKMS installs a module into updates/dkms, and the kernel has a module of the same name, as with ip_vs or a network driver.
# One would guess: the kernel's file stays, and depmod prefers the new one. So an "override" in depmod.d leads back to the old.
# What happens: that is so with DKMS 3.0.10 of Debian 12. DKMS 3.2.2 of Debian 13 moves the kernel's file, which belongs to another
# package, into /var/lib/dkms. The override then has no effect, and depmod does not say so.
# Source: dkms(8), "original modules"; depmod.d(5), override.
. "$(dirname "$0")/lib.bash"

try() {
    rm -rf "$root"
    packages "$@" bash coreutils findutils grep sed mawk diffutils binutils
    ln -sfn mawk "$root/usr/bin/awk"
    inside <<'SCRIPT'
ln -s /proc/self/fd /dev/fd 2> /dev/null
kernel=6.1.0-lab modules=/lib/modules/6.1.0-lab
mkdir -p $modules/kernel/net $modules/build/include /usr/src/twin-1 /var/lib/dkms /etc/depmod.d
touch $modules/modules.order $modules/modules.builtin $modules/modules.builtin.modinfo $modules/build/.config
module() { printf '.section .modinfo,"a"\n.globl info\ninfo: .asciz "author=%s"\n' $1 | as -o $2; }
module dkms /usr/src/twin-1/made
module kernel $modules/kernel/net/twin.ko
cat > /usr/src/twin-1/dkms.conf <<'CONF'
PACKAGE_NAME=twin PACKAGE_VERSION=1 CLEAN=true
MAKE[0]="cp made twin.ko"
BUILT_MODULE_NAME[0]=twin DEST_MODULE_LOCATION[0]=/updates/dkms
CONF
depmod $kernel
dkms install twin/1 -k $kernel --force > /told 2>&1 || cat /told
echo "$(dkms --version): installed: $(modinfo -k $kernel -F author twin)"
echo "the kernel's file is in $(dirname $(grep -rl author=kernel /usr/lib/modules /var/lib/dkms))"
echo "override twin * kernel/net" > /etc/depmod.d/twin.conf
depmod $kernel && echo "with the override: $(modinfo -k $kernel -F author twin)"
SCRIPT
}

try dkms=3.0.10-8+deb12u1
expect "the new module is installed" 'installed: dkms$'
expect "Debian 12 leaves the kernel's file" "^the kernel's file is in /usr/lib/modules/6.1.0-lab/kernel/net"
expect "and the override leads back to it" '^with the override: kernel'
release=trixie try dkms=3.2.2-1~deb13u1
expect "Debian 13 moves it away" "^the kernel's file is in /var/lib/dkms/twin/original_module"
expect "and the override has no effect" '^with the override: dkms'
