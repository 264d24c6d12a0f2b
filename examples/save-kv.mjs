// Saves a namespace of Workers KV, with expiries and metadata, for `hutch import`. Run it in your Worker's project:
//   node save-kv.mjs --binding KV --remote > cloudflare-kv.json
import { execFileSync } from "node:child_process";
import { writeFileSync } from "node:fs";

function kv(...command) {
  const args = ["wrangler", "kv", ...command, ...process.argv.slice(2)];
  const printed = execFileSync("npx", args, { encoding: "utf8", maxBuffer: Infinity });
  return JSON.parse(printed.replace(/Success!\s*$/, ""));
}

const keys = kv("key", "list");
for (let at = 0; at < keys.length; at += 100) {
  const page = keys.slice(at, at + 100);
  writeFileSync("kv-page.json", JSON.stringify(page));
  const values = kv("bulk", "get", "kv-page.json");
  for (const { name: key, expiration, metadata } of page) {
    const value = typeof values[key] === "string" ? values[key] : values[key]?.value;
    console.log(JSON.stringify({ key, value, base64: false, expiration, metadata }));
  }
}
