// SPDX-License-Identifier: GPL-2.0-or-later
//
// Reads a draft with the rights of the caller. Private to lvsctl. The context of an error is a sentence.
#pragma once

#include <string>

#include "lvsd/base/base.hpp"
#include "lvsd/config/model/draft_file.hpp"

namespace lvs::ctl {

// Reads a configuration file, and the files that it includes by a relative pattern.
//
// `path` may be "-" or a pipe. An empty text from those is an error, because the program that should write it has
// failed. It also fails if a file cannot be read, or if all have more than 30 MiB together.
[[nodiscard]] Result<model::DraftFiles> read_draft(const std::string& path);

// Reads one file, or the standard input for "-", as the only file of a draft. It may be empty.
[[nodiscard]] Result<model::DraftFiles> read_plain_draft(const std::string& path);

// Encodes a draft for the standard input of the lvsctl on another host.
[[nodiscard]] std::string encode_draft(const model::DraftFiles& draft);

// Reads the result of encode_draft() from standard input. Fails with bad_message unless that is a JSON array with a
// file. Throws if a file lacks a member.
[[nodiscard]] Result<model::DraftFiles> receive_draft();

}  // namespace lvs::ctl
