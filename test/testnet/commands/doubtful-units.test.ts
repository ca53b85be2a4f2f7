import { expect, test } from "vitest";
import { parseStep } from "../../../testnet/run/steps/steps.ts";
import { parseScenario } from "../../../testnet/run/scenario/parse.ts";
import { codedError } from "../../support/coded-error.ts";
import { Testnet } from "../../support/testnet.ts";

const link = (options: string): Record<string, unknown> =>
  parseStep(["link", "0", "1", ...options.split(" ")]).command.optsWithGlobals();

test("link refuses a plain latency, also with --json", async () => {
  const { code, out, err } = await new Testnet().run("link", "0", "1", "--latency", "80", "--json");
  expect(code).toBe(2);
  expect(out + err).toContain("500ms");
});

test.each([
  ["--latency 1", "500ms"],
  ["--jitter=5", "500ms"],
  ["--timeout 30", "500ms"],
  ["--loss 1", "write 1% or 100%"],
  ["--reset 1", "write 1% or 100%"],
])("link %s is refused, since its unit is doubtful", async (options, advice) => {
  const { message, hint } = await codedError(() => link(options), "USAGE");
  expect(`${message} ${hint}`).toContain(advice);
});

test("a number with a unit, or with only one sensible reading, is accepted", () => {
  expect(link("--latency 80s --jitter 50ms --loss 1% --reset 100% --timeout 499s")).toMatchObject({
    latency: 80_000,
    jitter: 50,
    loss: 0.01,
    reset: 1,
    timeout: 499_000,
  });
});

test.each(['wait = "5000"', 'testnet = "link 0 1 --latency 80"'])(
  "a scenario with %s is refused before it starts",
  (step) => {
    expect(() => parseScenario("a.toml", `nodes = 2\n[[step]]\n${step}`)).toThrow("500ms");
  },
);
