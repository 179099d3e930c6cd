#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# ccache 4.7.5 and g++ 12.2, set up for precompiled headers as ccache's manual says: a comment changes in a header that
# has "#pragma once" and is part of the precompiled header.
# One would guess: a comment cannot break a build.
# What happens: ccache returns the old precompiled header, because the preprocessor's output is the same. g++ knows a
# "#pragma once" file there by its bytes, so it reads the header again and reports a redefinition. The depend mode avoids it.
# Source: ccache(1), "Precompiled headers" and "The depend mode".
. "$(dirname "$0")/lib.bash"

packages ccache=4.8+really4.7.5-1 g++-12=12.2.0-14+deb12u1
inside <<'SCRIPT'
export CCACHE_SLOPPINESS=pch_defines,time_macros,include_file_mtime,include_file_ctime
for mode in NODEPEND DEPEND; do
    mkdir /tmp/$mode && cd /tmp/$mode
    echo '#include "port.h"' > all.h
    for comment in first another; do
        printf '#pragma once\n// %s\nstruct Port {};\n' $comment > port.h
        printf '#include <port.h>\nPort %s;\n' $comment > main.cpp
        compile="env CCACHE_DIR=$PWD/cache CCACHE_$mode=1 ccache g++-12 -I. -MD -fpch-preprocess -c"
        $compile -x c++-header all.h -o all.h.gch
        echo "$mode, $comment comment: $($compile -include all.h main.cpp 2>&1 | grep error: || echo compiled)"
    done
done
SCRIPT

expect "the first build works" '^NODEPEND, first comment: compiled$'
expect "with another comment it fails" "^NODEPEND, another comment: .*redefinition of 'struct Port'"
expect "in the depend mode it works" '^DEPEND, another comment: compiled$'
