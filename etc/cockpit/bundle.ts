// SPDX-License-Identifier: GPL-2.0-or-later
//
// Writes the page into the folder that the argument names. It makes no subfolder, because lvsd-metrics serves none.
import { build } from "esbuild";
import fs from "node:fs";

// Returns the name, the version and the licence of the library in this folder.
function noticeOf(library: string): string {
  const { name, version, license } = JSON.parse(fs.readFileSync(`${library}/package.json`, "utf8"));
  const texts = fs.globSync(`${library}/LICEN[CS]E*`).map((file) => fs.readFileSync(file, "utf8"));
  return [`==== ${name} ${version} (${license})`, ...texts].join("\n\n");
}

const output = process.argv[2];
if (!output) throw new Error("usage: node bundle.ts FOLDER");

fs.rmSync(output, { recursive: true, force: true });
fs.cpSync("static", output, { recursive: true });

const { metafile } = await build({
  entryPoints: { page: "src/main.tsx" },
  outdir: output,
  bundle: true,
  minify: true,
  format: "esm",
  target: "es2024",
  loader: { ".woff2": "file", ".svg": "dataurl" },
  assetNames: "[name]",
  legalComments: "linked",
  metafile: true,
  logLevel: "warning",
});

// Most libraries have no legal comment in their code, so their licence files come along, too.
const libraries = Object.keys(metafile.inputs).flatMap((file) => file.match(/^node_modules\/(?:@[^/]+\/)?[^/]+/) ?? []);
const notices = [...new Set(libraries)].sort().map(noticeOf);
fs.writeFileSync(`${output}/licenses.txt`, notices.join("\n\n"));
