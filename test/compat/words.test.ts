import { expect, test } from "vitest";
import { currentWords } from "../../src/compat/words.ts";
import { parseScenario } from "../../testnet/scenario/parse.ts";

test.each([
  ["kv -n x put k v", "kv put -n x k v"],
  ["-n kv --json kv --multi put k 30", "kv put -n kv --json --multi k 30"],
  ["-nx kv get k", "kv get -nx k"],
  ["--timeout 30 status --interval=0.5", "status --timeout 30s --interval=0.5s"],
  ["members --status left", "members --status offline"],
  ["testnet -n 3 up", "testnet up -n 3"],
  ["testnet link 0 1 --latency 0.5", "testnet link 0 1 --latency 0.5s"],
])("%s means %s", (old, current) => {
  expect(currentWords(old.split(" ")).join(" ")).toBe(current);
});

test.each([
  "kv put -- --timeout 30",
  "kv put k left",
  "run curl --timeout 30",
  "invite --expires 7",
  "kv --help",
  "--version",
])("%s stays as it is", (line) => {
  expect(currentWords(line.split(" ")).join(" ")).toBe(line);
});

test("a scenario may have plain seconds and members that left", () => {
  const stepsOf = (wait: string, are: string) =>
    parseScenario(
      "a.toml",
      `nodes = 2\n[[step]]\nwait = "${wait}"\n[[step]]\nexpect = "members"\nwho = 1\nare = "${are}"`,
    ).steps.map((step) => ({ ...step, text: "" }));
  expect(stepsOf("2", "left")).toEqual(stepsOf("2s", "offline"));
});
