/** `npm run bench -- NAME [OPTIONS]` runs one benchmark, by default `compare`. `npm run bench -- list` lists them. */
import { spawn } from "node:child_process";
import { benchmarks, scriptOf } from "./benchmarks.ts";

/** Simulating 10,000 nodes takes more memory than Node allows by default. `width` collects its garbage before each row. */
const nodeOptions: Readonly<Record<string, readonly string[]>> = {
  scale: ["--max-old-space-size=12288"],
  "large-split": ["--max-old-space-size=12288"],
  width: ["--expose-gc"],
};

const given = process.argv.slice(2);
const words = given[0] === "--help" || given[0] === "-h" ? ["list"] : given;
const [name = "compare", ...options] = words[0]?.startsWith("-") ? ["speed", ...words] : words;
const script = scriptOf(name);
if (script !== undefined) {
  const line = [...(nodeOptions[name] ?? []), script, ...options];
  const child = spawn(process.execPath, line, { stdio: "inherit" });
  process.on("SIGINT", () => undefined); // the terminal sends Ctrl-C to the child too
  process.on("SIGTERM", () => child.kill("SIGTERM"));
  child.on("exit", (code) => (process.exitCode = code ?? 1));
} else {
  process.stderr.write("usage: npm run bench -- NAME [OPTIONS], where `all` runs every one\n");
  for (const [group, list] of Object.entries(benchmarks)) {
    process.stderr.write(`\nbench/${group}\n`);
    for (const [key, what] of Object.entries(list))
      process.stderr.write(`  ${key.padEnd(14)} ${what}\n`);
  }
  process.exitCode = name === "list" ? 0 : 2;
}
