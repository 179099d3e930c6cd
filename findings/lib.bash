# SPDX-License-Identifier: GPL-2.0-or-later
# Sourced by the findings beside it: runs programs of pinned Debian packages from a temporary folder. Nothing is installed.
#
#   release=trixie               another release of Debian than bookworm, for the calls that follow
#   packages NAME=VERSION...     unpacks these packages, and what they depend on, into $root
#   conda NAME=VERSION...        adds the programs of these packages of conda-forge; it needs micromamba
#   inside <<'SCRIPT'            runs standard input there, in a network that has nothing but a loopback
#   expect "BEHAVIOUR" PATTERN   fails unless a line that was printed matches the pattern
#
# Needs root, apt-get, dpkg-deb and unshare. Status 0: all is as described; 1: the behaviour has changed; 77: something is missing.
# With FINDINGS_LISTS=FOLDER Debian's lists are kept for the next run.
export LC_ALL=C
release=bookworm
work=$(mktemp -d)
root=$work/root
seen=$work/seen
lists=${FINDINGS_LISTS:-$work/lists}
trap 'rm -rf "$work"' EXIT

missing() { echo "cannot run: $*"; exit 77; }
[ "$(id -u)" = 0 ] || missing "this needs root"

# apt-get for one release, whatever the host is; no package counts as installed; downloads go to $work/debs
apt() {
    local state=$lists/$release signed='[signed-by=/usr/share/keyrings/debian-archive-keyring.gpg]'
    local options=(-qq -o APT::Sandbox::User=root -o APT::Install-Recommends=false -o Dir::State="$state"
        -o Dir::State::Status="$state/status" -o Dir::Etc::SourceList="$state/sources" -o Dir::Etc::SourceParts=/dev/null
        -o Dir::Etc::PreferencesParts=/dev/null -o Dir::Cache="$state" -o Dir::Cache::PkgCache=packages.bin
        -o Dir::Cache::SrcPkgCache=sources.bin -o Dir::Cache::Archives="$work/debs" -o Debug::NoLocking=true)
    if [ ! -e "$state/updated" ]; then
        mkdir -p "$state/lists/partial"
        : > "$state/status"
        printf "deb $signed http://deb.debian.org/%s main\n" "debian $release" "debian $release-backports" \
            "debian-security $release-security" > "$state/sources"
        apt-get "${options[@]}" update && touch "$state/updated" || missing "no list of packages of $release"
    fi
    apt-get "${options[@]}" "$@" < /dev/null > /dev/null
}

# unpack install|download "PACKAGE=VERSION..." OPTION-OF-TAR...: `install` adds what they depend on
unpack() {
    local deb
    rm -rf "$work/debs"
    mkdir -p "$work/debs/partial" && cd "$work/debs" || exit
    apt --yes --download-only "$1" $2 || missing "$2"
    for deb in *.deb; do
        dpkg-deb --fsys-tarfile "$deb" | tar -x -C "$root" --keep-directory-symlink "${@:3}" 2> /dev/null
    done
}

packages() {
    local folder
    mkdir -p "$root"/{dev,proc,sys,run,tmp,etc,applets}
    for folder in bin sbin lib lib64; do mkdir -p "$root/usr/$folder" && ln -sfn "usr/$folder" "$root/$folder"; done
    unpack install "$*" --exclude=./usr/share/{doc,locale,man}
    release=bookworm unpack download "dash=0.5.12-2 busybox-static=1:1.35.0-4+deb12u1+b1"
    ln -sfn dash "$root/bin/sh"
    chroot "$root" /bin/busybox --install -s /applets
    printf '%s\n' root:x:0:0::/:/bin/sh nobody:x:65534:65534::/:/bin/false > "$root/etc/passwd"
    printf '%s\n' root:x:0: nogroup:x:65534: > "$root/etc/group"
    echo "Debian packages: $*"
}

conda() {
    MAMBA_ROOT_PREFIX=$work/mamba micromamba create -q -y -p "$root/conda" --override-channels -c conda-forge "$@" > /dev/null ||
        missing "micromamba, or $* of conda-forge"
    echo "conda-forge packages: $*"
}

inside() {
    cat > "$root/script"
    timeout --signal KILL 300 unshare --net --mount --pid --fork --kill-child sh -c 'mount --bind "$0" "$0"; exec chroot "$0" /bin/sh -c "
        export PATH=/usr/sbin:/usr/bin:/applets:/conda/bin
        mount -t proc proc /proc; mount -t devtmpfs dev /dev; mount -t tmpfs run /run; ip link set lo up
        . /script"' "$root" < /dev/null 2>&1 | tee "$seen"
}

expect() {
    if grep -qE -- "$2" "$seen"; then echo "as described: $1"; else echo "CHANGED: $1"; exit 1; fi
}
