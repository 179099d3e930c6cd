# SPDX-License-Identifier: GPL-2.0-or-later
"""Carries out the guides of docs, and compares the output that they show.

    page.py       the steps of a guide, and how to write its code blocks
    networks.py   the machines that the guides describe
    reader.py     takes the steps on these machines
"""
