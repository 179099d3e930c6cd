#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# g++ 12.2 with fmt 9.1, and -O0 for every file. A test asks __OPTIMIZE__ whether its bounds on time apply.
# One would guess: the macro is not defined, whether or not the headers are precompiled.
# What happens: it is defined if a precompiled header includes <fmt/core.h>. At -O0 that header switches to -Og with a pragma, and
# back at its end. A plain #include leaves no trace of that.
# Source: fmt/core.h of fmt 9.1.0.
. "$(dirname "$0")/lib.bash"

packages g++-12=12.2.0-14+deb12u1 libfmt-dev=9.1.0+ds1-2
inside <<'SCRIPT'
cd /tmp
cat > main.cpp <<'END'
#include "common.h"
#include <cstdio>
int main() {
#ifdef __OPTIMIZE__
    std::puts("defined");
#else
    std::puts("not defined");
#endif
}
END
for header in string fmt/core.h; do
    rm -f common.h.gch
    echo "#include <$header>" > common.h
    g++-12 -O0 main.cpp && echo "$header, included: $(./a.out)"
    g++-12 -O0 -x c++-header common.h && g++-12 -O0 main.cpp && echo "$header, precompiled: $(./a.out)"
done
SCRIPT

expect "another precompiled header does not define it" '^string, precompiled: not defined$'
expect "a plain #include of fmt does not define it" '^fmt/core.h, included: not defined$'
expect "precompiled fmt defines it" '^fmt/core.h, precompiled: defined$'
