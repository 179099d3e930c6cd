# SPDX-License-Identifier: GPL-2.0-or-later
lvs_fuzz(fuzz_import LIBS lvs_import lvs_checkers SOURCES import_fuzz.cpp CORPUS ${PROJECT_SOURCE_DIR}/tests/unit/tools/import/cases)
